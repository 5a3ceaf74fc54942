"""Where Quorate's answers differ from those of Consul 1.8.7 on purpose, as docs/reference/consul.md says."""
import re

# Of these texts the beginning is the same. The rest names Go's types, a limit, an index or a manual.
BEGINNING = re.compile(r".*cannot unmarshal \w+ into Go|.*too large, max size: \d+ bytes|.*too many operations \(\d+|.*\(reset index"
                       r"|Failed to create boolean expression evaluator: \d+:\d+|Failed to parse ACL rules|Invalid key policy")


def swaps_a_check(step):
    return step.path == "txn" and isinstance(step.body, list) and any(one.get("Check", {}).get("Verb") == "cas" for one in step.body)


def meant(with_agent, step, where, theirs, ours):
    """`where` is the way to what differs: ("code",) with both whole answers, ("index", whether the answer changed), ("body", field...)."""
    if where == ("code",):
        if swaps_a_check(step):  # Consul passes over one whose node or service is missing
            return ours["code"] == 409 and ours["body"]["Errors"][0]["What"].startswith("Missing")
        if ours["body"] == "ACL not found":  # an unknown token is refused first, and always alike
            return ours["code"] == 403 and theirs["body"] in ("ACL not found", "Query not found")
        return (theirs["code"], ours["code"]) == (500, 400) and theirs["body"] == ours["body"] and ours["body"].startswith("Bad request")
    if where == ("body", "Errors") and swaps_a_check(step):
        return theirs == [error for error in ours if error in theirs or not error["What"].startswith("Missing")]
    if where == ("body",) and isinstance(theirs, str) and (beginning := BEGINNING.match(theirs)):
        return str(ours).startswith(beginning[0])
    if where == ("index", False):  # an index is that of the whole node or service, whatever part of it is asked for
        return ours == "rises" and bool(re.search("catalog/service/|health/(node|checks)|filter=|node-meta=|tag=|passing=", step.path))
    if where[-1] == "ModifyIndex" and (with_agent or step.path.startswith(("acl/", "query"))):  # a write that changes nothing moves no index
        return isinstance(ours, str) and int(ours.split()[-1]) < int(theirs.split()[-1])
    return where[-1] in ("Tags", "ServiceTags") and (theirs, ours) == ([], None) and step.path.startswith(("txn", "query", "agent/health"))
