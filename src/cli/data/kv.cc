// `quorate kv`: get, put, del, watch (watch.cc) and txn, with etcdctl's flags and output.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/text.h"
#include "cli/common/connection_flags.h"
#include "cli/data/commands.h"
#include "cli/data/kv_print.h"
#include "cli/data/kv_requests.h"
#include "cli/data/txn_text.h"
#include "toolkit/connection.h"
#include "toolkit/input.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

// Makes the client, makes the call, prints the answer.
template <class Request, class Call>
int Ask(const std::string& command, const ConnectionArguments& connection, const Result<Request>& request,
        const PrintStyle& style, Call call) {
  if (!request.ok()) return FailToRun(command, request.status().message());
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(connection);
  if (!client.ok()) return FailToRun(command, client.status().message());
  const auto response = call(**client, *request);
  if (!response.ok()) return Fail(command, response.status());
  if (connection.json || !PrintMessage(*response, connection)) Print(*response, style);
  return std::fflush(stdout) == 0 ? kExitGood : FailToRun(command, "cannot write to standard output");
}

struct Get {
  ConnectionArguments connection;
  GetArguments get;
};

void AddGet(CLI::App& kv, Action* action) {
  auto arguments = std::make_shared<Get>();
  CLI::App* command = kv.add_subcommand("get", "Show a key, or all keys of a range.");
  AddGetFlags(*command, &arguments->get);
  const auto bound_staleness = [arguments](double seconds) {
    arguments->get.serializable = true;
    arguments->connection.max_staleness_seconds = seconds;
  };
  command
      ->add_option_function<double>("--max-staleness", bound_staleness,
                                    "accept the member's local state if it is no older than this, like 2s")
      ->excludes("--consistency");
  AddConnectionOptions(*command, &arguments->connection);
  AddOutputOptions(*command, &arguments->connection);
  command->footer(
      "Prints the key on one line and its value on the next. A missing key prints\n"
      "nothing and is not an error.\n"
      "Examples:\n"
      "  quorate kv get greeting\n"
      "  quorate kv get --prefix /services/ --keys-only\n"
      "  quorate kv get --from-key b --limit 10 --sort-by MODIFY --order DESCEND\n"
      "  quorate kv get greeting --json | jq -r '.kvs[0].value'");
  command->callback([arguments, action] {
    *action = [arguments] {
      const GetArguments& get = arguments->get;
      const PrintStyle style{arguments->connection.json, get.keys_only, get.count_only, get.print_value_only,
                             arguments->connection.hex};
      return Ask("kv get", arguments->connection, MakeRequest(get), style,
                 [](client::EtcdClient& client, const auto& request) { return client.Range(request); });
    };
  });
}

struct Put {
  ConnectionArguments connection;
  PutArguments put;
  bool value_given = false;
};

void AddPut(CLI::App& kv, Action* action) {
  auto arguments = std::make_shared<Put>();
  CLI::App* command = kv.add_subcommand("put", "Write a key.");
  AddPutFlags(*command, &arguments->put);
  CLI::Option* value =
      command->add_option("VALUE", arguments->put.value, "value to write (default: read from standard input)");
  AddFenceOptions(*command, &arguments->connection.fence);
  AddConnectionOptions(*command, &arguments->connection);
  AddOutputOptions(*command, &arguments->connection);
  command->footer(
      "Examples:\n"
      "  quorate kv put greeting hello\n"
      "  quorate kv put config < config.json       the value is every byte of the file\n"
      "  quorate kv put -- greeting --hello        nothing after -- is a flag\n"
      "  quorate kv put greeting hi --prev-kv");
  command->callback([arguments, action, value] {
    arguments->value_given = value->count() > 0;
    *action = [arguments] {
      PutArguments& put = arguments->put;
      if (!arguments->value_given && !put.ignore_value) {
        Result<std::string> input = ReadAllStdin();
        if (!input.ok()) return FailToRun("kv put", input.status().message());
        put.value = *std::move(input);
      }
      return Ask("kv put", arguments->connection, MakeRequest(put),
                 {.json = arguments->connection.json, .hex = arguments->connection.hex},
                 [](client::EtcdClient& client, const auto& request) { return client.Put(request); });
    };
  });
}

struct Delete {
  ConnectionArguments connection;
  DeleteArguments del;
};

void AddDelete(CLI::App& kv, Action* action) {
  auto arguments = std::make_shared<Delete>();
  CLI::App* command = kv.add_subcommand("del", "Delete a key, or all keys of a range.");
  AddDeleteFlags(*command, &arguments->del);
  AddFenceOptions(*command, &arguments->connection.fence);
  AddConnectionOptions(*command, &arguments->connection);
  AddOutputOptions(*command, &arguments->connection);
  command->footer(
      "Prints how many keys were deleted.\n"
      "Examples:\n"
      "  quorate kv del greeting\n"
      "  quorate kv del --prefix /services/ --prev-kv\n"
      "  quorate kv del \"\" --prefix --allow-empty   everything");
  command->callback([arguments, action] {
    *action = [arguments] {
      return Ask("kv del", arguments->connection, MakeRequest(arguments->del),
                 {.json = arguments->connection.json, .hex = arguments->connection.hex},
                 [](client::EtcdClient& client, const auto& request) { return client.DeleteRange(request); });
    };
  });
}

struct Txn : ConnectionArguments {
  bool interactive = false;
};

// The three parts, each asked for and ended by a blank line.
Result<std::string> AskForTxn() {
  std::string text;
  for (const char* part : {"compares:", "success requests (get, put, del):", "failure requests (get, put, del):"}) {
    std::puts(part);
    std::fflush(stdout);
    for (std::optional<Result<std::string>> line; (line = ReadStdinLine());) {
      if (!line->ok()) return line->status();
      if ((*line)->empty()) break;
      text += **line + "\n";
    }
    text += "\n";
  }
  return text;
}

void AddTxn(CLI::App& kv, Action* action) {
  auto arguments = std::make_shared<Txn>();
  CLI::App* command = kv.add_subcommand("txn", "Run an atomic transaction read from standard input.");
  command->add_flag("-i,--interactive", arguments->interactive, "prompt for each part");
  AddFenceOptions(*command, &arguments->fence);
  AddConnectionOptions(*command, arguments.get());
  AddOutputOptions(*command, arguments.get());
  command->footer(
      "The input has three parts, each ended by a blank line: the compares, the\n"
      "requests to run if all compares succeed, and the requests to run otherwise.\n"
      "Compares: version|create|mod|value|lease(\"KEY\") =|!=|<|> \"VALUE\".\n"
      "Requests: get, put, del with their flags.\n"
      "Quoted strings support the escapes \\\" \\\\ \\n \\t \\xHH.\n"
      "Prints SUCCESS or FAILURE, then the responses. Exit status is 0 for both.\n"
      "Example: write a key only if it does not exist\n"
      "  quorate kv txn <<'END'\n"
      "  create(\"greeting\") = \"0\"\n"
      "\n"
      "  put greeting \"good morning\"\n"
      "\n"
      "  get greeting\n"
      "  END");
  command->callback([arguments, action] {
    *action = [arguments] {
      Result<std::string> input = arguments->interactive ? AskForTxn() : ReadAllStdin();
      if (input.ok()) input = NormalizeText(*std::move(input), "the transaction");
      if (!input.ok()) return FailToRun("kv txn", input.status().message());
      return Ask("kv txn", *arguments, ParseTxn(*input), {.json = arguments->json, .hex = arguments->hex},
                 [](client::EtcdClient& client, const auto& request) { return client.Txn(request); });
    };
  });
}

}  // namespace

void AddKv(CLI::App& app, Action* action, const std::vector<std::string>* tail) {
  CLI::App* kv = app.add_subcommand("kv", "Read, write and watch keys.");
  kv->require_subcommand(1);
  AddGet(*kv, action);
  AddPut(*kv, action);
  AddDelete(*kv, action);
  AddWatch(*kv, action, tail);
  AddTxn(*kv, action);
  kv->footer(
      "You can omit the word kv: quorate get, put, del, watch, txn.\n"
      "Examples:\n"
      "  quorate kv put greeting hello\n"
      "  quorate kv get greeting\n"
      "  quorate kv watch --prefix \"\"\n"
      "Run `quorate kv COMMAND --help` for details.");
}

void AddShortKv(CLI::App& app, Action* action, const std::vector<std::string>* tail) {
  AddGet(app, action);
  AddPut(app, action);
  AddDelete(app, action);
  AddWatch(app, action, tail);
  AddTxn(app, action);
}

}  // namespace quorate::cli
