// A certificate that an end makes for itself: what is said is encrypted, and nobody can check who says it.
#pragma once

typedef struct ssl_ctx_st SSL_CTX;

namespace quorate::env {

// Another one each time, in memory only.
void UseSelfSignedCertificate(SSL_CTX* context);

}  // namespace quorate::env
