"""stomp.py in all versions of STOMP and over all transports. clients.sh sets the variables."""

import os
import queue
from typing import Any

import stomp
from stomp.utils import Frame

PATIENCE = 300


class Inbox(stomp.ConnectionListener):
    def __init__(self) -> None:
        self.messages: queue.Queue[Frame] = queue.Queue()
        self.answers: queue.Queue[Frame] = queue.Queue()

    def on_message(self, frame: Frame) -> None:
        self.messages.put(frame)

    def on_receipt(self, frame: Frame) -> None:
        self.answers.put(frame)

    def on_error(self, frame: Frame) -> None:
        self.answers.put(frame)

    def message(self, body: str) -> dict[str, str]:
        frame = self.messages.get(timeout=PATIENCE)
        assert frame.body == body, (frame.headers, frame.body[:100])
        return dict(frame.headers)

    def answer(self, command: str, receipt: str) -> None:
        frame = self.answers.get(timeout=PATIENCE)
        assert (frame.cmd, frame.headers["receipt-id"]) == (command, receipt), frame


def check(name: str, kind: Any, variable: str, tls: bool, **options: str) -> None:
    hosts = [("127.0.0.1", int(os.environ[variable]))]
    conn, inbox, destination = kind(hosts, **options), Inbox(), "/queue/" + name
    if tls:
        conn.set_ssl(hosts, ca_certs=os.environ["CERTIFICATE"])
    conn.set_listener("", inbox)
    conn.connect("anna", "secret", wait=True)

    def ack(headers: dict[str, str], **more: str) -> None:
        if "ack" in headers:
            conn.ack(headers["ack"], **more)
        elif kind is stomp.Connection10:
            conn.ack(headers["message-id"], **more)
        else:
            conn.ack(headers["message-id"], headers["subscription"], **more)

    conn.send(destination, "grüße", headers={"persistent": "true", "receipt": "1", "own": "a:b"})
    inbox.answer("RECEIPT", "1")
    conn.subscribe(destination, id="1", ack="client", headers={"prefetch-count": "1"})
    first = inbox.message("grüße")
    assert kind is stomp.Connection10 or first["own"] == "a:b", first

    dropped = conn.begin()
    conn.send(destination, "never", transaction=dropped)
    conn.abort(dropped)
    large, kept = "x" * 200_000, conn.begin()
    conn.send(destination, large, transaction=kept)
    ack(first, transaction=kept)
    conn.commit(kept)
    ack(inbox.message(large))

    conn.send(destination, "question", headers={"reply-to": "/temp-queue/answers"})
    conn.send(inbox.message("question")["reply-to"], "answer")
    assert inbox.message("answer")["subscription"] == "/temp-queue/answers"

    conn.send("/amq/queue/missing", "lost", headers={"receipt": "2"})
    inbox.answer("ERROR", "2")
    conn.disconnect(receipt="3")
    inbox.answer("RECEIPT", "3")
    print("ok stomp.py:", name)


check("1.0", stomp.Connection10, "STOMP_PORT", False)
check("1.1", stomp.Connection11, "STOMP_PORT", False)
check("1.2", stomp.Connection12, "STOMP_PORT", False, vhost="/")
check("TLS", stomp.Connection12, "STOMPS_PORT", True, vhost="/")
check("WebSocket", stomp.WSStompConnection, "WS_PORT", False, vhost="/", ws_path="/ws")
check("WebSocket-TLS", stomp.WSStompConnection, "WSS_PORT", True, vhost="/", ws_path="/ws")
