"""The example of the manual. clients.sh runs it with another port."""

import queue

import stomp

inbox: queue.Queue[stomp.utils.Frame] = queue.Queue()


class Listener(stomp.ConnectionListener):
    def on_message(self, frame: stomp.utils.Frame) -> None:
        inbox.put(frame)


conn = stomp.Connection12([("127.0.0.1", 61613)], vhost="/")
conn.set_listener("", Listener())
conn.connect("guest", "guest", wait=True)
conn.subscribe("/queue/orders", id="1", ack="client-individual")
conn.send("/queue/orders", "hello", persistent="true")
message = inbox.get()
print(message.body)
conn.ack(message.headers["ack"])
conn.disconnect(receipt="bye")
