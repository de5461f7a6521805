"""The Celery application that switch.py moves to another broker. Its workers import this file.

Each attempt at a task appends a line to a journal, so what has happened is known without asking a broker.
"""

import json
import os
import time
from pathlib import Path

from celery import Celery, Task
from celery.exceptions import Reject
from kombu import Exchange, Queue

RETRIES = 2
SHOP = Exchange("shop", type="topic")
ORDERS = Queue(
    "orders",
    SHOP,
    routing_key="order.#",
    queue_arguments={"x-dead-letter-exchange": "shop.dead"},
)
MAILS = Queue(
    "mails",
    SHOP,
    routing_key="mail.#",
    queue_arguments={"x-max-priority": 5, "x-dead-letter-exchange": "shop.dead"},
)
DEAD = Queue("orders.dlq", Exchange("shop.dead", type="fanout"))

app = Celery("shop")
app.conf.update(
    broker_transport_options={"confirm_publish": True},
    task_acks_late=True,
    task_default_queue=ORDERS.name,
    task_queues=[ORDERS, MAILS],
    worker_prefetch_multiplier=4,
)


@app.task(bind=True, max_retries=RETRIES)
def work(self: Task, number: int, kind: str) -> None:
    """Succeeds ("plain"), does so after retries ("flaky"), or is also a dead letter until the file "mended" exists ("broken")."""
    folder = Path(os.environ["SHOP_FOLDER"])
    time.sleep(0.01)
    outcome = "done"
    if kind == "broken" and not (folder / "mended").exists():
        outcome = "dead"
    elif kind != "plain" and self.request.retries < RETRIES:
        outcome = "retry"
    came = self.request.delivery_info
    line = {
        "number": number,
        "outcome": outcome,
        "worker": self.request.hostname.split("@")[0],
        "exchange": came["exchange"],
        "key": came["routing_key"],
    }
    with (folder / "journal").open("a") as journal:
        journal.write(json.dumps(line) + "\n")
    if outcome == "dead":
        raise Reject("a fault in the program", requeue=False)
    if outcome == "retry":
        # Celery publishes to the exchange and with the key that the message came with.
        raise self.retry(countdown=0.5)
