package amqp

import (
	"strings"
	"testing"
)

func TestErrorNamesItsMethod(t *testing.T) {
	e := ChannelError(PreconditionFailed, "unknown delivery tag %d", 7)
	on := e.On(0x3c0050)
	if e.Method != 0 || on.Method != 0x3c0050 || on.Scope != ScopeChannel {
		t.Errorf("%+v, %+v", e, on)
	}
	if s := on.Error(); s != "PRECONDITION_FAILED - unknown delivery tag 7" {
		t.Errorf("text %q", s)
	}
	if e := ConnectionError(FrameErrorCode, "x"); e.Scope != ScopeConnection {
		t.Errorf("%+v", e)
	}
}

func TestCodeNames(t *testing.T) {
	for code, want := range map[uint16]string{
		200: "OK", 311: "CONTENT_TOO_LARGE", 312: "NO_ROUTE", 313: "NO_CONSUMERS", 320: "CONNECTION_FORCED",
		402: "INVALID_PATH", 403: "ACCESS_REFUSED", 404: "NOT_FOUND", 405: "RESOURCE_LOCKED",
		406: "PRECONDITION_FAILED", 501: "FRAME_ERROR", 502: "SYNTAX_ERROR", 503: "COMMAND_INVALID",
		504: "CHANNEL_ERROR", 505: "UNEXPECTED_FRAME", 506: "RESOURCE_ERROR", 530: "NOT_ALLOWED",
		540: "NOT_IMPLEMENTED", 541: "INTERNAL_ERROR", 999: "CODE_999",
	} {
		if got := CodeName(code); got != want {
			t.Errorf("%d is %q, want %q", code, got, want)
		}
	}
}

func TestReplyTextFitsAShortString(t *testing.T) {
	long := ChannelError(NotFound, "%s", strings.Repeat("q", 300)).ReplyText()
	if len(long) != 255 || !strings.HasSuffix(long, "q...") {
		t.Errorf("%d bytes: %s", len(long), long)
	}
	if bare := ConnectionError(InternalError, "").ReplyText(); bare != "INTERNAL_ERROR" {
		t.Errorf("without an explanation: %q", bare)
	}
	exact := ChannelError(NotFound, "%s", strings.Repeat("q", 255-len("NOT_FOUND - "))).ReplyText()
	if len(exact) != 255 || strings.HasSuffix(exact, ".") {
		t.Errorf("%d bytes: %s", len(exact), exact)
	}
}
