"""Moves a working Celery application from RabbitMQ to WarrenMQ with the commands of docs/start/from-rabbitmq.md.

The commands are read from that page, and only their addresses are replaced. run.sh says what this needs.
"""

import base64
import json
import os
import re
import shlex
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import shop

HERE = Path(__file__).resolve().parent
GUIDE = HERE.parents[1] / "docs" / "start" / "from-rabbitmq.md"
USER, PASSWORD, VHOST = "admin", "secret", "shop"  # as in the guide
BACKLOG = 300
WAIT_SECONDS = 600


class CheckFailed(Exception):
    pass


def check(holds: bool, what: str) -> None:
    if not holds:
        raise CheckFailed(what)
    print(f"ok   {what}", flush=True)


def wait_for(what: str, holds: Callable[[], bool]) -> None:
    end = time.monotonic() + WAIT_SECONDS
    while not holds():
        if time.monotonic() > end:
            raise CheckFailed(f"{what}: not within {WAIT_SECONDS} s")
        time.sleep(0.1)


def free_address() -> str:
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{s.getsockname()[1]}"


def ask(api: str, login: str, method: str, path: str, body: object = None) -> Any:
    headers = {
        "Authorization": "Basic " + base64.b64encode(login.encode()).decode(),
        "Content-Type": "application/json",
    }
    request = urllib.request.Request(
        f"http://{api}{path}",
        None if body is None else json.dumps(body).encode(),
        headers,
        method=method,
    )
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
        request, timeout=WAIT_SECONDS
    ) as answer:
        return json.loads(answer.read() or "null")


def stop(process: subprocess.Popen[bytes]) -> None:
    process.kill()
    process.wait()


class Guide:
    """The commands of the page, with the addresses of this test."""

    def __init__(
        self, addresses: dict[str, str], folder: Path, env: dict[str, str]
    ) -> None:
        self.folder, self.env = folder, env
        self.commands: list[str] = []
        self.unused: set[str] = set()  # of those that the page leaves to this test
        hosts = re.compile("|".join(re.escape(address) for address in addresses))
        for label, text in re.findall(
            r"^```(.*?)\n(.*?)^```", GUIDE.read_text(), re.MULTILINE | re.DOTALL
        ):
            for line in text.replace("\\\n", "").splitlines():
                command = hosts.sub(
                    lambda found: addresses[found[0]], line.removeprefix("$ ")
                )
                if command.startswith("warren "):
                    self.commands.append(command)
                    if "test/switch" in label:
                        self.unused.add(command)

    def words(self, pattern: str) -> list[str]:
        found = [command for command in self.commands if re.match(pattern, command)]
        if len(found) != 1:
            raise CheckFailed(f"the guide has {len(found)} commands like {pattern!r}")
        self.unused.discard(found[0])
        print("$", " ".join(found[0].split()), flush=True)
        return [os.environ["WARREN_BINARY"], *shlex.split(found[0])[1:]]

    def run(self, pattern: str, statuses: tuple[int, ...] = (0,)) -> str:
        ended = subprocess.run(
            self.words(pattern),
            cwd=self.folder,
            env=self.env,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=WAIT_SECONDS,
            check=False,
        )
        print(ended.stdout, end="", flush=True)
        if ended.returncode not in statuses:
            raise CheckFailed(f"the command ended with status {ended.returncode}")
        return ended.stdout


class Publisher:
    """Sends a task every 20 ms to the broker that url names at that time."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.hurry_until = 0  # tasks with a lower number are sent without a pause
        self.sent: list[str] = []  # by the number of each confirmed task, where it went
        self.failure: Exception | None = None
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.publish, daemon=True)
        self.thread.start()

    @staticmethod
    def kind(number: int) -> str:
        return "broken" if number % 10 == 0 else "flaky" if number % 3 == 0 else "plain"

    @staticmethod
    def key(number: int) -> str:
        return "mail.receipt" if number % 7 == 0 else "order.new"

    def publish(self) -> None:
        try:
            while not self.ended.is_set():
                url = self.url
                with shop.app.connection_for_write(url) as connection:
                    producer = shop.app.amqp.Producer(connection, auto_declare=False)
                    while url == self.url and not self.ended.wait(
                        0 if len(self.sent) < self.hurry_until else 0.02
                    ):
                        number = len(self.sent)
                        shop.work.apply_async(
                            (number, self.kind(number)),
                            producer=producer,
                            exchange=shop.SHOP,
                            routing_key=self.key(number),
                        )
                        self.sent.append(url)
        except Exception as error:  # noqa: BLE001 - count reports it
            self.failure = error

    def count(self, url: str) -> int:
        if self.failure:
            raise CheckFailed(f"the publisher has failed: {self.failure!r}")
        return self.sent.count(url)

    def build_backlog(self) -> None:
        self.hurry_until = self.count(self.url) + BACKLOG
        wait_for("a backlog", lambda: self.count(self.url) >= self.hurry_until)

    def end(self) -> None:
        self.ended.set()
        self.thread.join()


class Switch:
    def __init__(self, stack: ExitStack) -> None:
        self.stack = stack
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        peer = urlsplit(os.environ["WARREN_TEST_AMQP_URL"])
        self.peer_login = f"{peer.username}:{peer.password}"
        self.old_api, self.new_api = (
            urlsplit(os.environ["WARREN_TEST_API_URL"]).netloc,
            free_address(),
        )
        old, new = f"{peer.hostname}:{peer.port}", free_address()
        self.old, self.new = (
            f"amqp://{USER}:{PASSWORD}@{address}/{VHOST}" for address in (old, new)
        )
        self.env = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("WARREN_", "AMQP_", "CELERY_"))
        }
        addresses = {
            "rabbit:5672": old,
            "rabbit:15672": self.old_api,
            "localhost:5672": new,
            "localhost:15672": self.new_api,
        }
        self.guide = Guide(
            addresses,
            self.folder,
            {**self.env, "WARREN_LISTEN": new, "WARREN_MANAGEMENT": self.new_api},
        )
        (self.folder / "journal").touch()

    def journal(self, **wanted: str) -> list[dict[str, Any]]:
        lines = (
            (self.folder / "journal").read_text().split("\n")[:-1]
        )  # the last one may be half written
        return [
            line for line in map(json.loads, lines) if wanted.items() <= line.items()
        ]

    def tasks(self, **wanted: str) -> set[int]:
        return {line["number"] for line in self.journal(**wanted)}

    def prepare_rabbitmq(self) -> None:
        def put(path: str, body: object) -> None:
            ask(self.old_api, self.peer_login, "PUT", path, body)

        about = ask(self.old_api, self.peer_login, "GET", "/api/overview")
        check(
            "warren_version" not in about,
            f"the old broker is RabbitMQ {about['rabbitmq_version']}",
        )
        for path, body in (
            (f"/api/vhosts/{VHOST}", {}),
            (f"/api/users/{USER}", {"password": PASSWORD, "tags": "administrator"}),
        ):
            put(path, body)
            self.stack.callback(ask, self.old_api, self.peer_login, "DELETE", path)
        put(
            f"/api/permissions/{VHOST}/{USER}",
            {"configure": ".*", "write": ".*", "read": ".*"},
        )
        with shop.app.connection_for_write(self.old) as connection:
            for queue in (shop.ORDERS, shop.MAILS, shop.DEAD):
                queue(connection.default_channel).declare()

    def start(
        self, name: str, command: list[str], cwd: Path, env: dict[str, str]
    ) -> subprocess.Popen[bytes]:
        with (self.folder / f"{name}.log").open("ab") as log:
            process = subprocess.Popen(
                command,
                cwd=cwd,
                env=env,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        self.stack.callback(stop, process)
        return process

    def start_worker(self, name: str, url: str) -> subprocess.Popen[bytes]:
        command = [
            sys.executable,
            "-m",
            "celery",
            "--quiet",
            "--app",
            "shop",
            "--broker",
            url,
            "worker",
            "--pool",
            "solo",
            "--hostname",
            f"{name}@shop",
        ]
        return self.start(
            name,
            command,
            HERE,
            {**self.env, "C_FORCE_ROOT": "1", "SHOP_FOLDER": str(self.folder)},
        )

    def start_warren(self) -> subprocess.Popen[bytes]:
        broker = self.start(
            "warren", self.guide.words("warren serve"), self.folder, self.guide.env
        )

        def ready() -> bool:
            if broker.poll() is not None:
                raise CheckFailed(f"warren serve ended with status {broker.returncode}")
            try:
                return bool(
                    ask(self.new_api, f"{USER}:{PASSWORD}", "GET", "/api/overview")
                )
            except urllib.error.URLError:
                return False

        wait_for("WarrenMQ answers", ready)
        return broker

    def depth(self, url: str, *queues: str) -> int:
        with shop.app.connection_for_read(url) as connection:
            return sum(
                connection.default_channel.queue_declare(
                    name, passive=True
                ).message_count
                for name in queues
            )

    def run(self) -> None:
        guide = self.guide
        self.prepare_rabbitmq()
        publisher = Publisher(self.old)
        self.stack.callback(publisher.end)
        publisher.build_backlog()
        old_worker = self.start_worker("old", self.old)
        wait_for(
            "results, retries and dead letters on RabbitMQ",
            lambda: all(
                self.tasks(outcome=outcome) for outcome in ("done", "retry", "dead")
            ),
        )

        guide.run(
            "warren definitions check --source", (0, 1)
        )  # 1: there are lines to read
        guide.run("warren definitions export definitions.json")
        guide.run("warren definitions check definitions.json", (0, 1))
        broker = self.start_warren()
        guide.run("warren migrate .*--dry-run")

        publisher.build_backlog()  # however long the steps before have taken
        publisher.url = self.new
        wait_for("the publisher has switched", lambda: publisher.count(self.new) > 0)
        old_worker.terminate()
        check(old_worker.wait(WAIT_SECONDS) == 0, "the old worker has stopped")
        self.start_worker("new", self.new)
        wait_for("the new worker works", lambda: bool(self.tasks(worker="new")))
        backlog, dead = (
            self.depth(self.old, shop.ORDERS.name, shop.MAILS.name),
            self.depth(self.old, shop.DEAD.name),
        )
        check(
            backlog > 0 and dead > 0,
            f"RabbitMQ still has {backlog} tasks and {dead} dead letters",
        )

        said = guide.run("warren migrate (?!.*--dry-run)")
        check(
            "nothing is left" in said
            and self.depth(self.old, shop.ORDERS.name, shop.MAILS.name, shop.DEAD.name)
            == 0,
            "nothing is left in RabbitMQ",
        )
        publisher.end()
        numbers = set(range(publisher.count(self.old) + publisher.count(self.new)))
        broken = {number for number in numbers if Publisher.kind(number) == "broken"}
        wait_for(
            "every task is done or dead",
            lambda: (
                self.tasks(outcome="done") == numbers - broken
                and self.depth(self.new, shop.DEAD.name) >= len(broken)
            ),
        )
        retried = {
            number
            for number in self.tasks(worker="new", outcome="retry")
            if publisher.sent[number] == self.old
        }
        check(
            bool(retried),
            f"{len(retried)} tasks that were sent to RabbitMQ have been retried on WarrenMQ",
        )
        strangers = [
            line
            for line in self.journal()
            if (line["exchange"], line["key"])
            != (shop.SHOP.name, Publisher.key(line["number"]))
        ]
        check(
            not strangers,
            f"every attempt came with the exchange and key of its task {strangers[:3] or ''}",
        )

        broker.terminate()
        broker.wait(WAIT_SECONDS)
        self.start_warren()
        check(
            self.depth(self.new, shop.DEAD.name) >= len(broken),
            f"the {len(broken)} dead letters have survived a restart of WarrenMQ",
        )
        (self.folder / "mended").touch()
        guide.run("warren dlq redrive")
        wait_for("every task is done", lambda: self.tasks(outcome="done") == numbers)
        check(self.depth(self.new, shop.DEAD.name) == 0, "no dead letter is left")
        check(
            not guide.unused,
            f"all commands that the guide leaves to this test were run {guide.unused or ''}",
        )
        twice = sum(
            count > 1
            for count in Counter(
                line["number"] for line in self.journal(outcome="done")
            ).values()
        )
        print(
            f"all {len(numbers)} tasks have finished, {twice} of them more than once; {publisher.count(self.old)} were sent to RabbitMQ"
        )


def main() -> None:
    with ExitStack() as stack:
        switch = Switch(stack)
        try:
            switch.run()
        except CheckFailed as error:
            for log in sorted(switch.folder.glob("*.log")):
                print(
                    f"--- the end of {log.name}",
                    *log.read_text().splitlines()[-20:],
                    sep="\n",
                )
            sys.exit(f"FAIL {error}")


if __name__ == "__main__":
    main()
