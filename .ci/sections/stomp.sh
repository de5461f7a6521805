# Other people's STOMP clients: stomp.py, stompjs in Chromium, and Spring's broker relay.
section_stomp() {
  install 'command -v chromium && command -v openssl && command -v npm' chromium openssl npm
  binary
  test/stomp/clients.sh "$warren"
  javac -Xlint:all,-path,-classfile -Werror -proc:none -encoding UTF-8 -d "$work" -cp "$(cat "$WARREN_CACHE/stomp/spring/classpath")" test/stomp/clients/Relay.java
}
