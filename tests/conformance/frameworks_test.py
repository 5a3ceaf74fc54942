#!/usr/bin/env python3
"""Tests the libraries inside gunicorn, uvicorn, SQLAlchemy, Django and Spring. It takes the arguments of conformance_test.py.

QUORATE_FRAMEWORKS=current takes the Python frameworks from `tools/install-packages frameworks`, and not Debian's.
"""
import concurrent.futures
import functools
import itertools
import os
import socket
import subprocess
import threading
import urllib.request

from drivers import HERE, JARS, WORK
from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, free_ports, run, wait_for
from scenarios import DATABASE_STEPS, DECISION_STEPS, Library, kill_during_commit, shared

IS_CURRENT = os.environ.get("QUORATE_FRAMEWORKS") == "current"
PYTHON = ROOT / "build/frameworks/bin/python" if IS_CURRENT else "/usr/bin/python3"
EXAMPLES, CASES = ROOT / "clients/examples", HERE / "frameworks"
VARIABLES = {**os.environ, "PYTHONPATH": f"{ROOT}/clients/python/src:{EXAMPLES}:{CASES}", "PYTHONDONTWRITEBYTECODE": "1", "LC_ALL": "C.UTF-8"}
POSTGRESQL_DRIVERS = ("psycopg2", "psycopg") if IS_CURRENT else ("psycopg2",)  # Debian 12's frameworks know only psycopg2.
SPRING_PARTS = ("core", "beans", "context", "expression", "aop", "jdbc", "orm", "transaction")
SPRING_JARS = [f"/usr/share/java/{name}.jar"
               for name in ("HikariCP", "slf4j-api", "slf4j-nop", "commons-logging", "aopalliance", "eclipselink", "eclipselink-jpa-2.1-spec",
                            *(f"spring3-{part}" for part in SPRING_PARTS))]
FIRST_ROWS = itertools.count(1_000_000, 1000)


@functools.cache
def java_command():
    classes, jars = WORK / "spring", ":".join(JARS + SPRING_JARS)
    sources = [*(ROOT / "clients/java").rglob("*.java"), EXAMPLES / "SpringShop.java", CASES / "SpringCases.java"]
    subprocess.run(["javac", "-Xlint:all,-path", "-Werror", "-encoding", "UTF-8", "-cp", jars, "-d", classes, *sources], check=True)
    return ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{classes}:{jars}"]


def sqlalchemy_urls(orders, stock, driver="psycopg2"):
    return [f"postgresql+{driver}://shop@127.0.0.1:{orders.port}/shop", f"mysql+pymysql://shop@127.0.0.1:{stock.port}/shop"]


def jdbc_urls(orders, stock):
    return [f"jdbc:postgresql://127.0.0.1:{orders.port}/shop?user=shop&sslmode=disable", f"jdbc:mariadb://127.0.0.1:{stock.port}/shop?user=shop"]


def run_cases(program, addresses):
    command = [*program, shared().endpoints, *addresses, next(FIRST_ROWS)]
    done = subprocess.run(list(map(str, command)), env=VARIABLES, capture_output=True, text=True, timeout=4 * PATIENCE_SECONDS)
    assert done.returncode == 0, done.stdout + done.stderr
    assert not shared().orders.prepared() and not shared().stock.prepared()


def sqlalchemys_sessions_commit_and_abort_as_one():
    for driver in POSTGRESQL_DRIVERS:
        run_cases([PYTHON, CASES / "sqlalchemy_cases.py"], sqlalchemy_urls(shared().orders, shared().stock, driver))


def djangos_blocks_and_hooks_follow_the_outcome():
    run_cases([PYTHON, CASES / "django_cases.py"], [shared().orders.port, shared().stock.port])


def springs_transactions_span_its_data_sources():
    run_cases([*java_command(), "SpringCases"], jdbc_urls(shared().orders, shared().stock))


def count_in_web_servers(*servers):
    requests = 12
    for number, server in enumerate(servers):
        (port,), name = free_ports(1), f"web/{number}/{' '.join(server)}"
        address = ["--port", str(port)] if server[0] == "uvicorn" else ["--bind", f"127.0.0.1:{port}", "--timeout", "0"]
        variables = {**VARIABLES, "NAME": name, "ENDPOINTS": shared().endpoints, "HOME": str(shared().directory)}

        def request(_, port=port):
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=PATIENCE_SECONDS) as response:
                return response.status

        with subprocess.Popen([PYTHON, "-m", *server, *address, "--workers", "2", "--log-level", "warning"], env=variables) as process:
            try:
                wait_for("the port", lambda port=port: socket.create_connection(("127.0.0.1", port)).close() is None)
                with concurrent.futures.ThreadPoolExecutor(requests) as pool:
                    assert list(pool.map(request, range(requests))) == [200] * requests
            finally:
                process.terminate()
        assert shared().get(None, name) == str(requests), server


def gunicorn(worker, *flags):
    return ("gunicorn", "web_app:wsgi", "--worker-class", worker, *flags)


def the_library_works_in_gevents_workers():
    count_in_web_servers(gunicorn("gevent"), gunicorn("gevent", "--preload"))

    # The first call comes from another thread, and then nothing but the recipe can wake the program.
    script = ("from gevent import get_hub, monkey; monkey.patch_all(); import quorate, sys, threading\n"
              "client, has_run = quorate.Client(sys.argv[1], timeout=60), threading.Event()\n"
              "get_hub().threadpool.apply(client.get, ['k'])\n"
              "client.once_per('web/script', 1, lambda turn: has_run.set()); has_run.wait(); client.close()")
    subprocess.run([PYTHON, "-c", script, shared().endpoints], env=VARIABLES, check=True, timeout=PATIENCE_SECONDS)


def listeners_of_services_run_as_greenlets():
    script = ("from gevent import get_hub, monkey; monkey.patch_all(); import quorate.testing, queue\n"
              "with quorate.testing.Server() as server, quorate.Client(server.endpoint, consul_endpoints=server.consul_endpoint) as client:\n"
              "    lists, hub = queue.Queue(), get_hub()\n"
              "    client.follow_service('web', on_change=lambda instances: lists.put((get_hub(), len(instances))))\n"
              "    assert lists.get() == (hub, 0)\n"
              "    with client.register_service('web', 80):\n"
              "        assert lists.get() == (hub, 1)\n"
              "    assert lists.get() == (hub, 0)")
    subprocess.run([PYTHON, "-c", script], env={**VARIABLES, "QUORATE_BINARY": QUORATE}, check=True, timeout=PATIENCE_SECONDS)


def the_library_works_in_the_other_workers_and_under_asgi():
    workers = [gunicorn(*worker, *preload) for worker in (["sync"], ["gthread", "--threads", "4"]) for preload in ([], ["--preload"])]
    count_in_web_servers(*workers, ("uvicorn", "web_app:asgi", "--lifespan", "off"))


def example_command(framework, store, orders, stock, row, key):
    if framework == "spring":
        return [*java_command(), "SpringShop", store, *jdbc_urls(orders, stock), str(row), key]
    addresses = sqlalchemy_urls(orders, stock) if framework == "sqlalchemy" else [str(orders.port), str(stock.port)]
    return [PYTHON, EXAMPLES / f"{framework}_shop.py", store, *addresses, str(row), key]


def each_example_commits():
    cluster = shared()
    for framework in ("sqlalchemy", "django", "spring"):
        library = Library(framework, framework, cluster, None)
        row = library.new_row()
        command = example_command(framework, cluster.endpoints, cluster.orders, cluster.stock, row, framework)
        assert subprocess.check_output(command, env=VARIABLES, text=True, timeout=PATIENCE_SECONDS).startswith("committed")
        assert (library.moved(row), library.value(framework)) == (1, "1")


def an_example_that_is_killed_at_each_step_leaves_nothing_in_doubt():
    for framework in ("sqlalchemy", "django", "spring"):
        def start_sale(proxies, row, key, framework=framework):
            command = example_command(framework, proxies["store"].address, proxies["orders"], proxies["stock"], row, key)
            return subprocess.Popen(command, env=VARIABLES)

        library = Library(framework, f"killed/{framework}", shared(), threading.Barrier(1))
        with library.resources:
            kill_during_commit(library, DECISION_STEPS + DATABASE_STEPS, start_sale)


if __name__ == "__main__":
    run([the_library_works_in_gevents_workers, sqlalchemys_sessions_commit_and_abort_as_one, djangos_blocks_and_hooks_follow_the_outcome,
         springs_transactions_span_its_data_sources, listeners_of_services_run_as_greenlets],
        slow=[the_library_works_in_the_other_workers_and_under_asgi, each_example_commits,
              an_example_that_is_killed_at_each_step_leaves_nothing_in_doubt])
