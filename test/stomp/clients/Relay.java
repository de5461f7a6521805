// Spring's broker relay, as a web application uses it: one connection of its own, and one for each browser's session.
// clients.sh sets STOMP_PORT.

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.springframework.messaging.Message;
import org.springframework.messaging.simp.SimpMessagingTemplate;
import org.springframework.messaging.simp.broker.BrokerAvailabilityEvent;
import org.springframework.messaging.simp.stomp.StompBrokerRelayMessageHandler;
import org.springframework.messaging.simp.stomp.StompCommand;
import org.springframework.messaging.simp.stomp.StompHeaderAccessor;
import org.springframework.messaging.support.ExecutorSubscribableChannel;
import org.springframework.messaging.support.MessageBuilder;

public class Relay {
    static final long PATIENCE_SECONDS = 300;
    static final ExecutorSubscribableChannel fromBrowsers = new ExecutorSubscribableChannel();
    static final BlockingQueue<Message<?>> toBrowsers = new LinkedBlockingQueue<>();

    static void send(String session, StompCommand command, String body, String... headers) {
        StompHeaderAccessor frame = StompHeaderAccessor.create(command);
        frame.setSessionId(session);
        for (int i = 0; i < headers.length; i += 2) {
            frame.setNativeHeader(headers[i], headers[i + 1]);
            if (headers[i].equals("destination")) {
                frame.setDestination(headers[i + 1]);
            }
        }
        frame.setLeaveMutable(true);
        fromBrowsers.send(MessageBuilder.createMessage(body.getBytes(StandardCharsets.UTF_8), frame.getMessageHeaders()));
    }

    static StompHeaderAccessor expect(String session, StompCommand command, String body) throws InterruptedException {
        Message<?> message = toBrowsers.poll(PATIENCE_SECONDS, TimeUnit.SECONDS);
        StompHeaderAccessor frame = StompHeaderAccessor.wrap(message);
        String got = new String((byte[]) message.getPayload(), StandardCharsets.UTF_8);
        if (!session.equals(frame.getSessionId()) || frame.getCommand() != command || !got.equals(body)) {
            throw new AssertionError("got " + frame + " " + got + ", want " + command + " " + body + " for " + session);
        }
        return frame;
    }

    static void run() throws InterruptedException {
        ExecutorSubscribableChannel outbound = new ExecutorSubscribableChannel();
        ExecutorSubscribableChannel fromApplication = new ExecutorSubscribableChannel();
        outbound.subscribe(toBrowsers::add);
        StompBrokerRelayMessageHandler relay =
            new StompBrokerRelayMessageHandler(fromBrowsers, outbound, fromApplication, List.of("/queue", "/topic"));
        relay.setRelayHost("127.0.0.1");
        relay.setRelayPort(Integer.parseInt(System.getenv("STOMP_PORT")));
        relay.setSystemHeartbeatReceiveInterval(60_000);
        relay.setSystemHeartbeatSendInterval(60_000);
        CountDownLatch available = new CountDownLatch(1);
        relay.setApplicationEventPublisher(event -> {
            if (event instanceof BrokerAvailabilityEvent e && e.isBrokerAvailable()) {
                available.countDown();
            }
        });
        relay.start();
        if (!available.await(PATIENCE_SECONDS, TimeUnit.SECONDS)) {
            throw new AssertionError("the relay does not find the broker");
        }
        System.out.println("ok spring: the relay's own connection");

        for (String session : List.of("a", "b")) {
            send(session, StompCommand.CONNECT, "", "accept-version", "1.1,1.2", "heart-beat", "0,0");
            expect(session, StompCommand.CONNECTED, "");
            send(session, StompCommand.SUBSCRIBE, "", "destination", "/topic/prices." + session + ".*", "id", "1", "receipt", "r");
            expect(session, StompCommand.RECEIPT, "");
        }
        SimpMessagingTemplate application = new SimpMessagingTemplate(fromApplication);
        application.convertAndSend("/topic/prices.a.tea", "3".getBytes(StandardCharsets.UTF_8), Map.of("unit", "a:b"));
        if (!"a:b".equals(expect("a", StompCommand.MESSAGE, "3").getFirstNativeHeader("unit"))) {
            throw new AssertionError("a header is lost");
        }
        send("a", StompCommand.SEND, "grüße", "destination", "/topic/prices.b.tea");
        expect("b", StompCommand.MESSAGE, "grüße");
        System.out.println("ok spring: topics, from the application and from a session");

        // This is what a destination below /user becomes.
        send("a", StompCommand.SUBSCRIBE, "", "destination", "/queue/errors-usera", "id", "2", "auto-delete", "true", "ack", "client", "receipt", "r");
        expect("a", StompCommand.RECEIPT, "");
        application.convertAndSend("/queue/errors-usera", "yours".getBytes(StandardCharsets.UTF_8), Map.of("auto-delete", "true"));
        send("a", StompCommand.ACK, "", "id", expect("a", StompCommand.MESSAGE, "yours").getAck(), "receipt", "r");
        expect("a", StompCommand.RECEIPT, "");
        send("a", StompCommand.DISCONNECT, "", "receipt", "r");
        expect("a", StompCommand.RECEIPT, "");
        System.out.println("ok spring: a user's queue, ACK and DISCONNECT");
        relay.stop();
    }

    public static void main(String[] args) {
        try {
            run();
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1); // Netty's threads would keep the process
        }
        System.exit(0);
    }
}
