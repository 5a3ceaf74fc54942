"""The intended differences between the responses of Quorate and of Consul 1.8.7. docs/reference/consul.md documents them."""
import re

# Only the beginning of these messages must match. The rest names a Go type, a limit, an index or a manual.
BEGINNING = re.compile(r".*cannot unmarshal \w+ into Go|.*too large, max size: \d+ bytes|.*too many operations \(\d+|.*\(reset index"
                       r"|Failed to create boolean expression evaluator: \d+:\d+|Failed to parse ACL rules|Invalid key policy")


def swaps_a_check(step):
    return step.path == "txn" and isinstance(step.body, list) and any(one.get("Check", {}).get("Verb") == "cas" for one in step.body)


def is_intended(with_agent, step, where, theirs, ours):
    """Returns whether a difference is intended. `theirs` is Consul's value and `ours` is Quorate's.

    `where` locates the difference:
    - ("code",): the status codes differ, and the values are the whole responses.
    - ("index", whether the response changed): X-Consul-Index moved differently.
    - ("body", field...): a field of the body differs.
    """
    if where == ("code",):
        if swaps_a_check(step):  # Consul ignores a CAS on a check whose node or service is missing.
            return ours["code"] == 409 and ours["body"]["Errors"][0]["What"].startswith("Missing")
        if ours["body"] == "ACL not found":  # Quorate rejects an unknown token first, and always with the same response.
            return ours["code"] == 403 and theirs["body"] in ("ACL not found", "Query not found")
        return (theirs["code"], ours["code"]) == (500, 400) and theirs["body"] == ours["body"] and ours["body"].startswith("Bad request")
    if where == ("body", "Errors") and swaps_a_check(step):
        return theirs == [error for error in ours if error in theirs or not error["What"].startswith("Missing")]
    if where == ("body",) and isinstance(theirs, str) and (beginning := BEGINNING.match(theirs)):
        return str(ours).startswith(beginning[0])
    if where == ("index", False):  # The index covers the whole node or service, even if the request selects only a part.
        return ours == "rises" and bool(re.search("catalog/service/|health/(node|checks)|filter=|node-meta=|tag=|passing=", step.path))
    # In Quorate, a write that changes nothing keeps the index.
    if where[-1] == "ModifyIndex" and (with_agent or step.path.startswith(("acl/", "query"))):
        return isinstance(ours, str) and int(ours.split()[-1]) < int(theirs.split()[-1])
    return where[-1] in ("Tags", "ServiceTags") and (theirs, ours) == ([], None) and step.path.startswith(("txn", "query", "agent/health"))
