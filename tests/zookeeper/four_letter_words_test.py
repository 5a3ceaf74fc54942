#!/usr/bin/env python3
"""Tests the four-letter words, AdminServer commands and metrics, and parses them as monitoring tools do."""
import json
import re
import urllib.error
import urllib.request

from harness.cluster import PATIENCE_SECONDS, free_ports, wait_for
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import Quorate, ensemble, quorate_only, raises, run, same

ALL = {"4lw.commands.whitelist": "*", "maxSessionTimeout": 600_000}
NOT_SERVING = "This ZooKeeper instance is not currently serving requests"
VERSION = r"3\.8\.0-[^,]*, built on \d{4}-\d\d-\d\d \d\d:\d\d UTC"
SERVER = (r"Latency min/avg/max: \d+/\d+\.\d{1,4}/\d+\nReceived: \d+\nSent: \d+\nConnections: \d+\nOutstanding: \d+\nZxid: 0x%s\n"
          r"Mode: %s\nNode count: %d\n")
CLIENT = r" /127\.0\.0\.1:\d+\[\d\]\(queued=\d+,recved=\d+,sent=\d+"
# The example alerts in ZooKeeper's manual use these.
ALERT_SERIES = {"znode_count", "num_alive_connections", "approximate_data_size", "watch_count", "election_time_count", "open_file_descriptor_count",
                "fsynctime_sum", "snapshottime_sum", "avg_latency", 'jvm_memory_bytes_used{area="heap"}', 'jvm_memory_bytes_max{area="heap"}'}


def assert_matches(text, pattern):
    assert re.fullmatch(pattern, text), f"{text!r} is not {pattern!r}"


def monitor(member):
    return dict(re.findall(r"(?m)^zk_(\S+)\t(.*)$", zk.word(member.address, "mntr")))


def get(address, path):
    with urllib.request.urlopen(f"http://{address}{path}", timeout=PATIENCE_SECONDS) as answer:
        return answer.read().decode()


def refusal(address, path):
    try:
        return 200, get(address, path)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)


def busy_client(servers):
    client = servers.connect()
    client.all_ok([zk.create("/a"), zk.create("/e", b"", zk.OPEN, zk.EPHEMERAL), zk.get_children("/", True), zk.get_data("/a", True)])
    return client


def only_whitelisted_four_letter_words_are_answered():
    for settings, answered in [({}, {"srvr"}),
                               ({"4lw.commands.whitelist": "ruok , mntr,", "readonlymode.enabled": True}, {"srvr", "ruok", "mntr", "isro"})]:
        with ensemble(1, settings) as servers:
            words = "conf cons crst dirs dump envi gtmk hash isro mntr ruok srst srvr stat stmk wchc wchp wchs".split()
            same({word for word in words if zk.word(servers.hosts, word) != f"{word} is not executed because it is not in the whitelist.\n"},
                 answered)
            same(zk.word(servers.hosts, "what"), "")


def standalone_server_answers_every_four_letter_word():
    with ensemble(1, {**ALL, "tickTime": 3000, "maxClientCnxns": 70}) as servers:
        def word(letters):
            return zk.word(servers.hosts, letters)
        client = busy_client(servers)
        session, server = hex(client.session.id), SERVER % (f"{client.zxid:x}", "standalone", 7)
        same([word(letters) for letters in ("ruok", "isro", "gtmk", "stmk\0\0\0\0\0\0\0\7", "gtmk", "hash")], ["imok", "rw", "306", "7", "7", ""])
        assert_matches(word("srvr"), f"Zookeeper version: {VERSION}\n{server}")
        assert_matches(word("stat"), f"Zookeeper version: {VERSION}\nClients:\n({CLIENT}\\)\n)+\n{server}")
        assert_matches(word("cons"), rf"(.+\n)*{CLIENT},sid={session},lop=GETD,est=\d{{13}},to=600000,lcxid=0x4,lzxid={client.zxid:#x},lresp=\d+,"
                       r"llat=\d+,minlat=\d+,avglat=\d+,maxlat=\d+\)\n(.+\n)*\n")
        assert_matches(word("conf"),
                       rf"clientPort={servers.hosts.split(':')[1]}\nsecureClientPort=-1\ndataDir=/.*\ndataDirSize=[1-9]\d*\ndataLogDir=/.*\n"
                       r"dataLogSize=[1-9]\d*\ntickTime=3000\nmaxClientCnxns=70\nminSessionTimeout=6000\nmaxSessionTimeout=600000\n"
                       r"clientPortListenBacklog=-1\nserverId=\d\n")
        assert_matches(word("dirs"), r"datadir_size: [1-9]\d*\nlogdir_size: [1-9]\d*\n")
        assert_matches(word("envi"), rf"Environment:\nzookeeper.version={VERSION}\nhost.name=.+\n([\w.]+=.*\n)+")
        assert_matches(word("dump"),
                       rf"(?s)SessionTracker dump:\n.*{session}.*\nephemeral nodes dump:\nSessions with Ephemerals \(1\):\n{session}:\n\t/e\n"
                       rf"Connections dump:\n.*\tip: /127.0.0.1:\d+ sessionId: {session}\n.*")
        same([word("wchs"), word("wchc"), word("wchp")],
             ["1 connections watching 1 paths\nTotal watches:1\n", f"{session}\n\t/a\n\n", f"/a\n\t{session}\n\n"])
        assert_matches(word("mntr"), rf"zk_version\t{VERSION}\nzk_server_state\tstandalone\n(zk_\w+\t-?[\d.]+\n)+")
        figures = monitor(servers.members[0])
        same([figures[name] for name in ("znode_count", "watch_count", "ephemerals_count")], ["7", "2", "1"])
        assert 0 < int(figures["open_file_descriptor_count"]) < int(figures["max_file_descriptor_count"])
        assert int(figures["cnt_updatelatency"]) >= 2 and int(figures["packets_received"]) >= 5 and "." in figures["avg_latency"]
        same([word("crst"), word("srst")], ["Connection stats reset.\n", "Server stats reset.\n"])
        assert "Latency min/avg/max: 0/0.0/0\nReceived: 1\nSent: 1\n" in word("srvr")
        assert f"recved=0,sent=0,sid={session},lop=NA," in word("cons")
        same(client.ok(zk.get_data("/zookeeper/config"))[0], b"")


def four_letter_words_report_roles_and_loss_of_quorum():
    with ensemble(3, ALL) as servers:
        def roles():
            return sorted((one.get("server_state", ""), one.get("synced_followers", ""), one.get("quorum_size", ""))
                          for one in map(monitor, servers.members))
        wait_for("a leader with two followers", lambda: roles() == [("follower", "", "3")] * 2 + [("leader", "2", "3")])
        leading = f"Zookeeper version: {VERSION}\n" + SERVER % (r"\w+", "leader", 5) + r"Proposal sizes last/min/max: -?\d+/-?\d+/-?\d+\n"
        wait_for("the leader's srvr", lambda: re.fullmatch(leading, zk.word(servers.leader().address, "srvr")))
        first, second, last = servers.members
        lines = "".join(rf"server.{n}={member.peer}:\d+:participant\n" for n, member in enumerate(servers.members, 1))
        conf = (r"(.+=.+\n)+serverId=3\ninitLimit=\d+\nsyncLimit=\d+\nelectionAlg=3\nelectionPort=\d+\n"
                rf"quorumPort={last.peer.split(':')[1]}\npeerType=0\nmembership: \n{lines}version=\w+")
        wait_for("the members in conf", lambda: re.fullmatch(conf, zk.word(last.address, "conf")))
        first.kill()
        wait_for("one follower less", lambda: monitor(servers.leader()).get("synced_followers") == "1")
        second.kill()
        wait_for("the last one to give up", lambda: [zk.word(last.address, word) for word in ("srvr", "mntr", "ruok", "isro")] ==
                 [NOT_SERVING + "\n"] * 2 + ["imok", "null"])


def elections_are_counted_on_every_member():
    with ensemble(3, ALL) as servers:
        def counts(members):
            return [int(monitor(member).get("cnt_election_time", 0)) for member in members]
        wait_for("the first election", lambda: min(counts(servers.members)) > 0)
        leader, *followers = servers.leader_first()
        before = counts(followers)
        leader.kill()
        wait_for("the second election", lambda: all(new > old for new, old in zip(counts(followers), before)))
        assert all(int(monitor(member)["looking_count"]) > old for member, old in zip(followers, before))


@quorate_only
def member_that_never_had_a_quorum_reports_no_mode():
    # With this timeout, the member accepts connections for minutes while it waits for a leader.
    with Quorate(3, ALL, start=False, flags=("--election-timeout", "50s")) as servers:
        alone = servers.members[0].start()
        wait_for("the port", lambda: zk.word(alone.address, "ruok") == "imok")
        same([zk.word(alone.address, word) for word in ("srvr", "stat", "mntr", "isro")], [NOT_SERVING + "\n"] * 3 + ["null"])


@quorate_only
def admin_commands_and_metrics_are_served_over_http():
    admin, metrics = free_ports(2)
    with ensemble(1, {**ALL, "admin.serverPort": admin, "metricsProvider.httpPort": metrics}) as servers:
        admin, metrics = f"127.0.0.1:{admin}", f"127.0.0.1:{metrics}"

        def command(name):
            return json.loads(get(admin, f"/commands/{name}"))
        client = busy_client(servers)
        same(get(admin, "/commands/ruok"), '{\n  "command" : "ruok",\n  "error" : null\n}')
        same(refusal(admin, '/commands/no"such'), (404, {"command": 'no"such', "error": 'Unknown command: no"such'}))
        same(refusal(admin, "/commands/snapshot?streaming=true"),
             (404, {"command": "snapshot", "error": "Unknown command: snapshot. Use quorate snapshot save"}))
        same(command("stmk?traceMask=5"), {"tracemask": 5, "command": "set_trace_mask", "error": None})
        same(command("wchp")["path_to_session_ids"], {"/a": [client.session.id]})
        same(command("dump")["session_id_to_ephemeral_paths"], {str(client.session.id): ["/e"]})
        same([(one["session_id"], one["last_operation"]) for one in command("cons")["connections"]], [(client.session.id, "GETD")])
        same(command("stat")["server_stats"]["last_processed_zxid"], client.zxid)
        same(set(command("mntr")), {*monitor(servers.members[0]), "command", "error"})
        for address in (metrics, servers.members[0].admin):
            lines = get(address, "/metrics").splitlines()
            same({"znode_count 7", "watch_count 2", "global_sessions 1", "# TYPE fsynctime summary", "election_time_count 0"} - set(lines), set())
            values = {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if not line.startswith("#"))}
            same(ALERT_SERIES - set(values), set())
            assert 0 < values['jvm_memory_bytes_used{area="heap"}'] < values['jvm_memory_bytes_max{area="heap"}']
        for address, path in [(admin, "/metrics"), (admin, "/commandsruok"), (metrics, "/commands/ruok")]:
            with raises(urllib.error.HTTPError):
                get(address, path)
        client.call(zk.exists(b'/x\n\x1b"\xff', True))
        assert '\t/x??"?\n' in zk.word(servers.hosts, "wchc\n")
        names = re.findall(r'href="/commands/(\w+)"', get(admin, "/commands"))
        same((len(names), [name for name in names if command(name)["error"]]), (26, ["leader", "set_trace_mask"]))


if __name__ == "__main__":
    run([only_whitelisted_four_letter_words_are_answered, standalone_server_answers_every_four_letter_word,
         four_letter_words_report_roles_and_loss_of_quorum, elections_are_counted_on_every_member, member_that_never_had_a_quorum_reports_no_mode,
         admin_commands_and_metrics_are_served_over_http])
