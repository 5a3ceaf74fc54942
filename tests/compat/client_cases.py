"""Cases for etcdctl's own behavior: command-line parsing, error messages and output formats. The other case files test the server."""
import shlex


def type_lines(c, text, **options):
    for line in text.strip().splitlines():
        c(*shlex.split(line), **options)


def flags_are_accepted_in_any_position(c):
    c("get", "a", "--endpoints", c.member(0).etcd)
    type_lines(c, """
        put a 1
        put a2 2
        -w json get a
        get -wjson a
        get a -w=fields
        get --prefix=true a
        get --prefix a --prefix=false
        --hex get a
        get -- a
        get a -- --prefix
        get --limit=0x1 --prefix a
        --command-timeout=1m30s get a
        --insecure-transport=true --dial-timeout=1s --keepalive-time=3s --keepalive-timeout=5s --insecure-discovery get a
        --insecure-skip-tls-verify get a""")


def commands_may_be_shortened(c):
    type_lines(c, """
        compact 1
        mem l
        lease time 1234
        e
        user grant nobody nothing""", report=True)


def invalid_flags_fail_as_in_etcdctl(c):
    type_lines(c, """
        --nonsense
        get --nonsense
        get -z a
        get -wz a
        get a -w
        get a --limit
        get a --limit x
        get a --limit 99999999999999999999
        get a --prefix=maybe
        get --=x
        get ---x
        get a --command-timeout x
        get a --command-timeout 5
        get a -w yaml
        get a --cert=
        put a b --lease=-
        watch -iz
        member --nonsense
        -z""")


def invalid_commands_and_arguments_fail_as_in_etcdctl(c):
    c()
    type_lines(c, """
        nonsense
        gett
        puts
        member
        member nonsense
        member add
        member add a
        member add a http://b
        member add a --peer-urls b:1
        member add a --peer-urls http://b
        member add a --peer-urls http://b:1/c
        member update 1 --peer-urls http://[::1]
        member remove
        member remove x
        member update 1
        member promote
        move-leader
        move-leader x
        lease keep-alive
        lease revoke
        lease timetolive
        lease timetolive x
        elect
        elect a
        elect a b c
        elect -l a b
        txn a
        alarm list a
        alarm disarm a
        auth enable a
        auth disable a
        user list a
        user passwd
        user grant-role a
        user revoke-role a
        role add
        role delete
        role get
        role list a
        role revoke-permission a
        role grant-permission r read a b --prefix
        role grant-permission r read a --prefix --from-key
        make-mirror
        make-mirror a b
        snapshot save
        snapshot status
        snapshot restore
        snapshot status /no/such/file
        check perf --load z""")


def every_form_of_help_prints_the_usage(c):
    type_lines(c, """
        --help
        help
        get -h
        help get
        help lease grant
        lease --help""")


def unreachable_endpoint_fails_as_in_etcdctl(c):
    """Sends commands to a port that the test has reserved, and on which nothing listens."""
    type_lines(c, """
        get a --command-timeout=300ms
        put a b --command-timeout=300ms
        lease grant 5 --command-timeout=300ms
        endpoint health --command-timeout=300ms
        endpoint health --command-timeout=300ms -w json
        endpoint status --command-timeout=300ms
        endpoint hashkv --command-timeout=300ms
        member list --command-timeout=300ms""", on="nowhere")


def txn_input_lines_are_parsed_as_by_etcdctl(c):
    c("put", "k", "v")
    for line in ('value("k")="v"', 'value("k") = v', 'value(k) = "v"', 'value( "k") = "v"', 'value("k" ) = "v"', 'value("k")  =  "v"',
                 'value("k")= "v"', 'value("k") = "v" more', 'value(`k`) = "\\x76"'):
        c("txn", stdin=line + "\n\n\n\n")
    for line in ("get", "get k --sort-by x", "put k", 'put "a b" "c\\td"\nget "a b"', "get k --prefix a"):
        c("txn", stdin="\n" + line + "\n\n\n")
    c("txn", stdin="\n\n")
    c("txn", stdin="")


def watch_input_and_arguments_are_parsed_as_by_etcdctl(c):
    for text in ("\n", "hello", "watch", "watch a b --prefix", "watch --", "watch a --nonsense"):
        watch = c.start("watch", "-i")
        watch.say(text).end()
    c("watch", "a", "--")
    c.start("watch", "a", ETCDCTL_WATCH_KEY="b").end()
    c.start("watch", ETCDCTL_WATCH_RANGE_END="b").end()
    start = c.revision()
    c("put", "a", "1")
    watch = c.start("watch", "a", "--rev", str(start + 1), "--", "sh", "-c", "exit 3")
    watch.expect("1")
    watch.end()


def lock_runs_a_command_or_holds_until_interrupted(c):
    c("lock", "m", "--", "sh", "-c", 'test -n "$ETCD_LOCK_KEY" && test -n "$ETCD_LOCK_REV" && echo held')
    c("lock", "m", "--", "false")
    held = c.start("lock", "m", "-w", "json")
    held.expect("key")
    held.interrupt()


CASES = [flags_are_accepted_in_any_position, commands_may_be_shortened, invalid_flags_fail_as_in_etcdctl,
         invalid_commands_and_arguments_fail_as_in_etcdctl, every_form_of_help_prints_the_usage, unreachable_endpoint_fails_as_in_etcdctl,
         txn_input_lines_are_parsed_as_by_etcdctl, watch_input_and_arguments_are_parsed_as_by_etcdctl, lock_runs_a_command_or_holds_until_interrupted]
