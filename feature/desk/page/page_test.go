package page

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	deskv1 "warren/api/warren/desk/v1"
	"warren/node/fault"
)

// fakeNode takes one ticket.
type fakeNode struct{ tickets []*deskv1.Ticket }

func (n *fakeNode) Mine(context.Context, *deskv1.TicketRequest) (*deskv1.TicketList, error) {
	return &deskv1.TicketList{Tickets: n.tickets}, nil
}

func (n *fakeNode) Send(_ context.Context, e *deskv1.TicketEvent) (*deskv1.Ticket, error) {
	if len(n.tickets) > 0 {
		return nil, fault.New(fault.Unavailable, "no").Because("tickets-rate")
	}
	n.tickets = []*deskv1.Ticket{{Id: "T-1", Opening: e, Timeline: []*deskv1.TicketEvent{e}}}
	return n.tickets[0], nil
}

func TestMarkupStaysTextAndARefusalKeepsWhatWasTyped(t *testing.T) {
	const markup, escaped = `"></textarea><script>%s`, "&#34;&gt;&lt;/textarea&gt;&lt;script&gt;%s"
	node := &fakeNode{}
	p := New(node, func() {})
	post := func(path string) *httptest.ResponseRecorder {
		form := url.Values{"title": {markup}, "text": {markup + "\r\nmore"}, "mail": {markup}}
		r, w := httptest.NewRequest(http.MethodPost, path, strings.NewReader(form.Encode())), httptest.NewRecorder()
		r.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Accept-Language": {"de-DE"}}
		p.ServeHTTP(w, r)
		return w
	}
	if w := post("/"); w.Code != http.StatusNotFound || len(node.tickets) > 0 {
		t.Fatalf("without the secret: %d", w.Code)
	}
	if w := post(p.Path); w.Header().Get("Location") != p.Path+"#T-1" {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	page := post(p.Path).Body.String()
	if strings.Contains(page, "<script") || strings.Count(page, escaped) != 5 || !strings.Contains(page, escaped+"\nmore</textarea>") || !strings.Contains(page, "Grenze für eine Stunde") {
		t.Error(page)
	}
}
