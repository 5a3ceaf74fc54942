// Implements `quorate tls`, which keeps a cluster's CAs in one directory and issues certificates from them.
//
// There are two CAs. A member accepts any peer whose certificate its peer CA has signed, and a peer can read and change
// everything. If one CA signed both kinds, every client could act as a member.
#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <set>

#include "base/quantities.h"
#include "cli/admin/commands.h"
#include "node/authority/certificate_authority.h"
#include "toolkit/connection.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace tls {
namespace {

using server::CertificateAuthority;
using server::IsIpAddress;
using server::IsValidHost;
using server::KeyPairPem;

constexpr int kCaDays = 3'650;

struct TlsArguments {
  std::string directory = "quorate.tls";
  int days = 365;
  std::vector<std::string> members;  // Each is NAME=HOST,...
  std::string user;
  std::string space;
  std::string file;
  std::string out;
};

struct NewFile {
  std::filesystem::path path;
  std::string content;
  bool secret = false;
};
using NewFiles = std::vector<NewFile>;

Status WriteNewFile(const NewFile& file) {
  std::error_code ignored;  // open() reports the cause.
  std::filesystem::create_directories(file.path.parent_path(), ignored);
  const int fd = ::open(file.path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file.secret ? 0600 : 0644);
  if (fd < 0) return Status::Internal("cannot create " + file.path.string() + ": " + std::strerror(errno));
  errno = ENOSPC;  // A short write sets no error.
  const bool written =
      ::write(fd, file.content.data(), file.content.size()) == std::ssize(file.content) && ::fsync(fd) == 0;
  const std::string cause = std::strerror(errno);
  ::close(fd);
  if (written) return Status::Ok();
  ::unlink(file.path.c_str());
  return Status::Internal("cannot write " + file.path.string() + ": " + cause);
}

// Writes all files or none. Never replaces an existing file.
Status WriteNewFiles(const NewFiles& files) {
  for (const NewFile& file : files) {
    if (std::error_code ignored; std::filesystem::exists(std::filesystem::symlink_status(file.path, ignored)))
      return {StatusCode::kAlreadyExists, file.path.string() + " already exists; nothing was written"};
  }
  for (auto file = files.begin(); file != files.end(); ++file) {
    Status status = WriteNewFile(*file);
    if (status.ok()) continue;
    std::for_each(files.begin(), file, [](const NewFile& written) { ::unlink(written.path.c_str()); });
    return status;
  }
  for (const NewFile& file : files) PrintLine(file.path.string());
  return Status::Ok();
}

void AddKeyPair(const std::string& stem, const KeyPairPem& pair, NewFiles* files) {
  files->push_back({stem + ".crt", pair.certificate});
  files->push_back({stem + ".key", pair.key, true});
}

// Java's PEM key stores, and so ZooKeeper's, need the key and the certificate in one file.
void AddKeyPairWithStore(const std::string& stem, const KeyPairPem& pair, NewFiles* files) {
  AddKeyPair(stem, pair, files);
  files->push_back({stem + ".pem", pair.key + pair.certificate, true});
}

Status CheckName(const std::string& name) {
  const Status valid = server::CheckCommonName(name);
  return valid.ok() ? valid : Status::InvalidArgument("\"" + Printable(name) + "\": " + valid.message());
}

Result<CertificateAuthority> LoadCa(const TlsArguments& arguments, const std::string& name) {
  const std::string stem = arguments.directory + "/" + name;
  if (std::error_code ignored; !std::filesystem::exists(stem + ".crt", ignored))
    return Status::NotFound("there is no " + stem + ".crt: set --dir, or create the CAs with quorate tls init");
  return CertificateAuthority::Load(stem + ".crt", stem + ".key");
}

Status AddMemberFiles(const TlsArguments& arguments, const CertificateAuthority& ca,
                      const CertificateAuthority& peer_ca, NewFiles* files) {
  std::set<std::string> names;
  for (const std::string& member : arguments.members) {
    const std::size_t equals = member.find('=');
    const std::string name = member.substr(0, equals);
    const std::string list = equals == std::string::npos ? "" : member.substr(equals + 1);
    if (SplitList(list).empty())
      return Status::InvalidArgument("\"" + Printable(member) +
                                     "\" is not NAME=HOST,..., like n1=10.0.0.1,n1.example.com");
    RETURN_IF_ERROR(CheckName(name));
    if (!names.insert(name).second) return Status::InvalidArgument("the member " + name + " is listed twice");
    std::set<std::string> hosts, server_hosts{"localhost", "127.0.0.1", "::1"};
    for (const std::string_view item : SplitList(list)) {
      const std::string host(item);
      if (!IsValidHost(host))
        return Status::InvalidArgument("\"" + Printable(host) +
                                       "\" is not a host name or an IP address without a port");
      hosts.insert(host);
      server_hosts.insert(host);
      if (!IsIpAddress(host) && !host.starts_with('*')) server_hosts.insert("*." + host);  // For --space-domain.
    }
    const std::string folder = arguments.directory + "/members/" + name + "/";
    files->push_back({folder + "ca.crt", ca.pem().certificate});
    files->push_back({folder + "peer-ca.crt", peer_ca.pem().certificate});
    AddKeyPairWithStore(folder + "server",
                        ca.Issue({name, {server_hosts.begin(), server_hosts.end()}, false, arguments.days}), files);
    AddKeyPair(folder + "peer", peer_ca.Issue({name, {hosts.begin(), hosts.end()}, true, arguments.days}), files);
  }
  return Status::Ok();
}

void AddClientFiles(const TlsArguments& arguments, const CertificateAuthority& ca, const std::string& name,
                    NewFiles* files) {
  AddKeyPairWithStore(arguments.directory + "/clients/" + name, ca.Issue({.common_name = name, .days = arguments.days}),
                      files);
}

Status InitCas(const TlsArguments& arguments) {
  const CertificateAuthority ca = CertificateAuthority::Create("Quorate CA", kCaDays);
  const CertificateAuthority peer_ca = CertificateAuthority::Create("Quorate peer CA", kCaDays);
  NewFiles files;
  AddKeyPair(arguments.directory + "/ca", ca.pem(), &files);
  AddKeyPair(arguments.directory + "/peer-ca", peer_ca.pem(), &files);
  RETURN_IF_ERROR(AddMemberFiles(arguments, ca, peer_ca, &files));
  AddClientFiles(arguments, ca, "root", &files);
  RETURN_IF_ERROR(WriteNewFiles(files));
  std::fflush(stdout);
  std::fputs(
      "Copy each folder below members/ to its machine, and keep the CA keys off those machines. "
      "Start each member with --require-auth --tls-dir FOLDER (docs/guide/own-ca.md).\n",
      stderr);
  return Status::Ok();
}

Status IssueForMembers(const TlsArguments& arguments) {
  const Result<CertificateAuthority> ca = LoadCa(arguments, "ca"), peer_ca = LoadCa(arguments, "peer-ca");
  RETURN_IF_ERROR(ca.status());
  RETURN_IF_ERROR(peer_ca.status());
  NewFiles files;
  RETURN_IF_ERROR(AddMemberFiles(arguments, *ca, *peer_ca, &files));
  return WriteNewFiles(files);
}

Status IssueForClient(const TlsArguments& arguments) {
  RETURN_IF_ERROR(CheckName(arguments.user));
  // A name with a dot after its @ would count as an email address, which is a user of `default`.
  if (arguments.space.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos)
    return Status::InvalidArgument("--space: the name of a space has only small letters, digits and dashes");
  const bool in_default = arguments.space.empty() || arguments.space == "default";
  const std::string name = in_default ? arguments.user : arguments.user + "@" + arguments.space;
  RETURN_IF_ERROR(CheckName(name));
  ASSIGN_OR_RETURN(const CertificateAuthority ca, LoadCa(arguments, "ca"));
  NewFiles files;
  AddClientFiles(arguments, ca, name, &files);
  return WriteNewFiles(files);
}

Status RenewCertificate(const TlsArguments& arguments) {
  ASSIGN_OR_RETURN(const std::vector<env::CertificatePtr> old,
                   env::ReadCertificates("the certificate", arguments.file));
  const Result<std::string> old_text = env::ReadWholeFile(arguments.file);
  if (old_text.ok() && old_text->find("PRIVATE KEY") != std::string::npos)
    return Status::InvalidArgument(arguments.file + " also holds a key: renew the .crt file, and append it to the key");
  for (const char* const name : {"ca", "peer-ca"}) {
    ASSIGN_OR_RETURN(const CertificateAuthority ca, LoadCa(arguments, name));
    if (!ca.HasIssued(old.front().get())) continue;
    return WriteNewFiles({{arguments.out.empty() ? arguments.file + ".new" : arguments.out,
                           ca.Renew(old.front().get(), arguments.days)}});
  }
  return Status::InvalidArgument(arguments.file + " is not a member or client certificate from the CAs in " +
                                 arguments.directory);
}

}  // namespace
}  // namespace tls

void AddTls(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<tls::TlsArguments>();
  CLI::App* parent = app.add_subcommand("tls", "Create and renew the certificates of members and clients.");
  parent->require_subcommand(1);
  const auto add = [&](const std::string& name, const char* help, Status (*run)(const tls::TlsArguments&)) {
    CLI::App* command = parent->add_subcommand(name, help);
    command->add_option("--dir", arguments->directory, "directory of the CAs and of the issued files")
        ->capture_default_str();
    command->add_option("--days", arguments->days, "number of days for which the certificate is valid")
        ->check(CLI::Range(1, tls::kCaDays))
        ->capture_default_str();
    command->callback([arguments, action, name, run] {
      *action = [arguments, name, run] {
        const Status status = run(*arguments);
        return status.ok() ? kExitGood : FailToRun("tls " + name, status.message());
      };
    });
    return command;
  };
  const char* const member_help = "NAME=HOST,... with every DNS name and IP address of the member";
  add("init", "Create the CAs, and certificates for the given members and for the user root.", tls::InitCas)
      ->add_option("MEMBER", arguments->members, member_help);
  add("member", "Issue the certificates of new members.", tls::IssueForMembers)
      ->add_option("MEMBER", arguments->members, member_help)
      ->required();
  CLI::App* client = add("client", "Issue a client certificate for a user.", tls::IssueForClient);
  client->add_option("USER", arguments->user, "name of the user")->required();
  client->add_option("--space", arguments->space, "space that the user belongs to (default: default)");
  CLI::App* renew = add("renew", "Write a new certificate with the same key and names.", tls::RenewCertificate);
  renew->add_option("FILE", arguments->file, "certificate to renew")->required();
  renew->add_option("--out", arguments->out, "file for the new certificate (default: FILE.new)");
}

}  // namespace quorate::cli
