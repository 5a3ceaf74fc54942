"""The Python modules that the suites in tests/, the benchmarks in bench/ and the scripts in tools/ share.

    cluster         starts Quorate processes, and waits for conditions
    suite           declares a suite's cases, which pytest_plugin collects and runs
    crashes         fails a case during which a process or a thread died
    load            sends requests in the background of a case
    spaces          a cluster whose nodes have separate addresses, with helpers for spaces
    space_client    a gRPC etcd client for one space
    sites           a cluster whose links can be delayed and cut
    bank            a cluster with three spaces, and helpers for transactions across them
    churn           an operator, faults and etcd clients that run at the same time
    history         checks that one order of writes explains all responses
    failing_calls   makes a server's file system calls fail
    changing_names  controls what a server's host names resolve to
    http2           encodes HTTP/2 requests by hand
    catch_up        makes a member fall behind the log
    drain           keeps a member in its drain after SIGTERM
    certificates    a certificate authority
    checksums       CRC-32C, for tests that forge files and frames
    sanitizers      collects the sanitizers' reports
    daemons         runs third-party programs, such as Patroni
    databases       runs PostgreSQL and MariaDB
    npm             installs the JavaScript clients
    etcd/, zookeeper/, consul/
                    the real servers, and minimal clients for their protocols
    formats/        writes and reads every kind of state, for the golden files
    mutants/        the parts of tools/mutants
    bench/          the servers and measurements of the benchmarks

Python searches a script's own folder for imports. Each folder whose scripts use this package has a symbolic link `harness` to it, so
every script runs from any directory without PYTHONPATH. A new folder needs one too: `ln -s ../harness tests/FOLDER/harness`. A module
that is imported through such a link must call resolve() before it derives a path from __file__.

A module that only one folder uses stays in that folder. A suite never imports from another folder of suites.
"""
