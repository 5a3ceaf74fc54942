"""Certificate authorities and what they sign, made with the openssl command line."""
import pathlib
import subprocess
import time


def openssl(*arguments):
    done = subprocess.run(["openssl", *arguments], capture_output=True, text=True)
    assert done.returncode == 0, f"openssl {' '.join(arguments)}: {done.stderr}"


def ended_yesterday():
    """Returns the options of `openssl x509` for an expired certificate. The versions that take dates refuse a negative number of days."""
    usage = subprocess.run(["openssl", "x509", "-help"], capture_output=True, text=True)
    if "-not_after" not in usage.stdout + usage.stderr:
        return ["-days", "-1"]
    yesterday = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() - 86_400))
    return ["-not_before", yesterday, "-not_after", yesterday]


class Ca:
    def __init__(self, folder, name):
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.file, self.key = self.folder / f"{name}.pem", self.folder / f"{name}.key"
        openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj", f"/CN={name}",
                "-addext", "keyUsage=critical,digitalSignature,keyCertSign,cRLSign",  # Python 3.13 requires this of a CA.
                "-keyout", str(self.key), "-out", str(self.file))

    def issue(self, name, stem=None, expired=False, usage=""):
        """A certificate for loopback with common name `name`, as STEM.pem and STEM.key; replaces what is there at once. `usage`: a line of
        openssl's configuration."""
        stem = stem or name
        certificate, key, request = (self.folder / f"{stem}.{end}" for end in ("pem", "key", "csr"))
        extensions = self.folder / f"{stem}.ext"
        extensions.write_text(f"subjectAltName=DNS:localhost,IP:127.0.0.1,IP:::1\n{usage}\n")
        openssl("req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
                "-keyout", f"{key}.new", "-out", str(request))
        openssl("x509", "-req", "-in", str(request), "-CA", str(self.file), "-CAkey", str(self.key), "-CAcreateserial",
                *(ended_yesterday() if expired else ["-days", "2"]), "-extfile", str(extensions), "-out", f"{certificate}.new")
        pathlib.Path(f"{key}.new").rename(key)
        pathlib.Path(f"{certificate}.new").rename(certificate)
        return certificate, key

    def revoke(self, *certificates):
        """The list of what this CA has revoked, as revoked.pem; replaces what is there at once."""
        database, settings, revoked = (self.folder / f"revoked.{end}" for end in ("txt", "cnf", "pem"))
        database.write_text("")
        settings.write_text(f"[ca]\ndefault_ca=ca\n[ca]\ndatabase={database}\ndefault_md=sha256\ndefault_crl_days=2\n")
        which = ["-config", str(settings), "-cert", str(self.file), "-keyfile", str(self.key)]
        for certificate in certificates:
            openssl("ca", *which, "-revoke", str(certificate))
        openssl("ca", *which, "-gencrl", "-out", f"{revoked}.new")
        pathlib.Path(f"{revoked}.new").rename(revoked)
        return revoked
