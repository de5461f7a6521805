// The example of the manual. browser.mjs runs it with another port.
const client = new StompJs.Client({ brokerURL: 'ws://127.0.0.1:15674/ws' });
client.onConnect = () => {
  client.subscribe('/topic/news.*', (message) => console.log(message.body));
  client.publish({ destination: '/topic/news.sport', body: 'goal' });
};
client.onStompError = (frame) => console.error(frame.body);
client.activate();
