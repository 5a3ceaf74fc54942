// TlsContext: certificate, key and trusted CAs from files, for connections that are accepted and that are dialled.
//
// Opened at start by server/ (one for the client port, one for the peers) and by client commands. The files are looked
// at again for every connection: what has changed is taken without a restart, the CAs too. Thread rule: any thread.
// Invariants:
//  1. Files that do not make a whole (a key that does not fit, half a file) change nothing: what was read before stays
//     in use, and the log says why.
//  2. TLS 1.2 at least; no renegotiation, no session tickets or resumption: every connection shows its certificate.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/posix/tls_session.h"

namespace quorate::env {

class ListedKeys;
class TlsContext;

struct TlsOptions {
  std::string certificate_file;  // PEM, followed by the chain; what this end shows; empty: nothing
  std::string key_file;          // PEM
  std::string ca_file;           // PEM, whom this end trusts; empty: whom the system trusts
  bool client_cert_auth =
      false;                 // who is accepted must show a certificate; so he must when ca_file is given, as in etcd
  bool skip_verify = false;  // of whom this end dials
  bool http = false;         // agrees on "h2" or "http/1.1" (ALPN)
  std::string revoked_file;  // PEM or DER, a CA's list of certificates that this end refuses; empty: none
  std::string allowed_name;  // the common name that the other end's certificate must have; empty: any
  std::string allowed_host;  // a host name or an address among its subject alternative names; empty: any
  bool only_tls13 = false;
  std::string ciphers;       // of TLS 1.2, in OpenSSL's words; empty: those that HTTP/2 allows
  bool self_signed = false;  // shows a certificate that it makes for itself, and takes any from whom it dials

  // With these the files are stores as Java has them (key_store.h), and the key is in certificate_file.
  struct Passwords {
    std::string key_store, trust_store;
  };
  std::optional<Passwords> stores;
  enum class Asks { kInsists, kPolitely, kNever };  // for the certificate of who is accepted, where there is a CA
  Asks asks = Asks::kInsists;
  // Whose certificate must name its host. kMembers: also that of a member who calls, and both by
  // MatchesHostOrCommonName.
  enum class Hosts { kDialled, kMembers, kNobody };
  Hosts hosts = Hosts::kDialled;

  // If set, these replace certificate_file and key_file on the connections that this end dials.
  std::string dial_certificate_file;
  std::string dial_key_file;
  bool only_tls12 = false;
  // Only for the peer port, while an ensemble turns TLS on or off one server at a time (ZooKeeper's portUnification).
  bool accepts_plaintext = false;
  bool dials_plaintext = false;

  // If set, the certificate of an accepted client, or of a dialled server, counts only while its key is listed.
  std::shared_ptr<const ListedKeys> listed_clients = nullptr;
  std::shared_ptr<const ListedKeys> listed_servers = nullptr;

  // Set if a reload can replace these options. Returns the context that then serves each new connection. Any thread.
  std::function<std::shared_ptr<TlsContext>()> current_context = {};
  TlsOptions Current() const;  // Returns the options that are in force.

  // Returns the options with which this end dials.
  TlsOptions ForDialling() const;
  bool enabled() const { return self_signed || !certificate_file.empty(); }
};

// TLS's names of ciphers, separated by commas, in OpenSSL's words. INVALID_ARGUMENT names what this build does not
// know.
Result<std::string> ParseCipherSuites(std::string_view list);

class TlsContext {
 public:
  // INVALID_ARGUMENT names the file and what is wrong with it.
  static Result<std::shared_ptr<TlsContext>> Open(TlsOptions options);
  virtual ~TlsContext() = default;

  virtual const TlsOptions& options() const = 0;
  // A session whose handshake begins with its first call. `wire` outlives it.
  virtual std::unique_ptr<TlsSession> Accept(TlsWire& wire) = 0;
  // `host` is whom the certificate must name: a host name or an address.
  virtual std::unique_ptr<TlsSession> Dial(TlsWire& wire, const std::string& host) = 0;
};

// Opens a context for dialling one server, whose certificate must name `server_name` whichever address is dialled. The
// CAs are given as text, and an empty `ca_pem` means the system's. Returns INVALID_ARGUMENT if it has no certificate.
Result<std::shared_ptr<TlsContext>> OpenTlsToServer(const std::string& server_name, const std::string& ca_pem);

}  // namespace quorate::env
