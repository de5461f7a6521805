package uiproxy

import (
	"net"
	"net/http"
	"net/url"
	"strconv"

	"github.com/warrenmq/warren/internal/client/doctor"
	"github.com/warrenmq/warren/internal/platform/suggest"
)

// suggestions says where the commands go that the page suggests to this user. Looking at findings does
// not check the AMQP address, so the commands do.
func (a *account) suggestions() suggest.Broker {
	at := a.server.amqp
	u := url.URL{Scheme: at.Scheme, User: url.User(a.name), Host: net.JoinHostPort(at.Host, strconv.Itoa(at.Port))}
	return suggest.Broker{URL: u.String(), API: a.api.Address(), Guessed: true}
}

// examine answers /api/doctor as the broker does: with what warren doctor finds in the
// virtual hosts that the user may see, as far as one look shows it. The parameter limit
// is how many findings of each kind to list.
func (a *account) examine(w http.ResponseWriter, r *http.Request) {
	limit := -1
	if text := r.URL.Query().Get("limit"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 0 {
			answer(w, http.StatusBadRequest, map[string]any{"error": "bad_request", "reason": "limit has to be a number of findings"})
			return
		}
		limit = n
	}
	look, err := doctor.LookAt(r.Context(), a.api, "")
	if err != nil {
		answer(w, http.StatusBadGateway, map[string]any{"error": "bad_gateway", "reason": err.Error()})
		return
	}
	report := doctor.Examine(look, nil, doctor.Options{Broker: a.suggestions()})
	if limit >= 0 {
		report.Shorten(limit)
	}
	answer(w, http.StatusOK, report)
}
