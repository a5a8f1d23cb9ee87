package notify

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/rpc"
)

// caller reaches a controller without a network, with a header that the node would set.
type caller struct {
	*controller
	header, value string
}

func (c caller) Do(r *http.Request) (*http.Response, error) {
	r.Header.Set(c.header, c.value)
	w := httptest.NewRecorder()
	c.mux.ServeHTTP(w, r)
	return w.Result(), nil
}

func (c *controller) askedBy(node string) fleetv1connect.NotifyServiceClient {
	who := caller{c, fleet.CallerHeader, node}
	if node == "" {
		who = caller{c, fleet.UnfilteredHeader, "1"}
	}
	return fleetv1connect.NewNotifyServiceClient(rpc.Client(who, "http://controller"))
}

// failures lists the failing receivers and settings that an admin is shown.
func (c *controller) failures() []string {
	found, err := c.askedBy("ann").ListFailures(context.Background(), &fleetv1.ListFailuresRequest{})
	if err != nil {
		return []string{err.Error()}
	}
	out := found.GetSettings()
	for _, r := range found.GetReceivers() {
		out = append(out, fmt.Sprintf("%q: %s", r.GetName(), r.GetError()))
	}
	return out
}

func TestFailuresAreShownToThoseWhoMaySeeTheReceiver(t *testing.T) {
	const hooks = `receivers:
- {name: to-acme, webhook: "http://127.0.0.1:1/"}
- {name: to-all, webhook: "http://127.0.0.1:1/"}
- {name: psa, webhook: "http://127.0.0.1:1/", tickets: true}
`
	for routes, want := range map[string][3]string{ // for the admin, and the managers of acme and of bolt
		"[]":                                     {"to-acme to-all [] true", "[] true", "[] true"},
		"[{to: psa}, {to: to-all, alert: Typo}]": {"to-acme to-all [] true", "[] true", "[] true"},
		"[{to: to-acme, customer: acme}]":        {`to-acme to-all ["" "bolt"] false`, "to-acme [] false", "[] true"},
		"[{to: to-acme, customer: acme}, {to: to-all, severity: critical}]": {"to-acme to-all [] false", "to-acme [] false", "[] false"},
	} {
		c := alone(t, hooks+"routes: "+routes)
		roster := rosterWith(hooks + "routes: " + routes)
		roster.Machines = []*fleetv1.Machine{{Id: "a"}, {Id: "till", Customer: "acme"}, {Id: "desk", Customer: "bolt"}}
		roster.Readers = append(roster.Readers,
			&fleetv1.Reader{Node: "jo", Name: "jo", Confined: true, Customers: []string{"acme"}, Manages: []string{"acme"}, Machines: []string{"till"}},
			&fleetv1.Reader{Node: "kim", Name: "kim", Confined: true, Customers: []string{"bolt"}, Manages: []string{"bolt"}, Machines: []string{"desk"}})
		roster.Documents = append(roster.Documents, scheduleTo("gone"))
		c.Apply(fleet.NewRoster(roster))
		c.mu.Lock()
		c.recordAttempt("to-acme", 1, refuse(t.Context(), nil))
		c.recordAttempt("to-all", 1, refuse(t.Context(), nil))
		c.mu.Unlock()

		for i, node := range []string{"ann", "jo", "kim"} {
			found, err := c.askedBy(node).ListFailures(t.Context(), &fleetv1.ListFailuresRequest{})
			got := ""
			for _, r := range found.GetReceivers() {
				got += r.GetName() + " "
			}
			got += fmt.Sprintf("%q %t", found.GetUnrouted(), found.GetNobody())
			if got != want[i] || err != nil || (len(found.GetReports()) > 0) != (node == "ann") {
				t.Errorf("with the routes %s, %s is shown %s, %v, %v", routes, node, got, found.GetReports(), err)
			}
		}
		if _, err := c.askedBy("till").ListFailures(t.Context(), &fleetv1.ListFailuresRequest{}); err == nil {
			t.Error("a machine without a technician is answered")
		}
	}
}

func scheduleTo(receiver string) *fleetv1.Document {
	body, _ := proto.Marshal(&fleetv1.ReportSchedule{Report: "health", To: []string{receiver}, Every: "month", At: "07:00"}) // it has no invalid text
	return &fleetv1.Document{Kind: fleet.ReportDocument, Name: "monthly", Author: "ann", Time: time.Now().UnixMilli(), Body: body}
}

func TestAnUnsentReportIsKnownToEveryControllerUntilOneIsSent(t *testing.T) {
	const file = "smtp: {server: '127.0.0.1:1', from: warren@example.com}\nreceivers: [{name: desk, mail: ann@example.com}]"
	inCluster(t, file, func(c *cluster) { // from midnight on 1 January 2000
		c.documents = []*fleetv1.Document{scheduleTo("desk")}
		expect := func(want string) {
			c.t.Helper()
			c.pass(time.Second)
			found, err := c.running["a"].askedBy("ann").ListFailures(c.t.Context(), &fleetv1.ListFailuresRequest{})
			got := ""
			for _, r := range found.GetReports() {
				got += r.GetError()
			}
			if got != want || err != nil {
				c.t.Fatalf("at %v the failure is %q, %v, want %q", time.Now().UTC(), got, err, want)
			}
		}
		note := func(month time.Month, failure string) {
			outcome := &fleetv1.ReportOutcome{Schedule: "monthly", Due: time.Date(2000, month, 1, 7, 0, 0, 0, time.UTC).UnixMilli(), Error: failure}
			if _, err := c.running["b"].askedBy("").NoteReport(c.t.Context(), outcome); err != nil {
				c.t.Fatal(err)
			}
		}
		downFor := func(d time.Duration) {
			c.kill("a", "b", "c")
			time.Sleep(d)
			c.start("a", "b", "c")
		}

		expect("")
		downFor(8 * time.Hour)
		expect("no controller has sent it")
		note(time.January, "connection refused")
		downFor(20 * 24 * time.Hour)
		expect("connection refused")

		note(time.January, "")
		note(time.January, "a late failure")
		expect("")
		downFor(25 * 24 * time.Hour)
		expect("no controller has sent it")
		note(time.February, "")
		expect("")
	})
}

func TestARenamedReceiverGetsWhatWasWaitingAndNothingTwice(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		c.see(fires("told"))
		c.expect(soon, "b to desk: firing told")
		c.respond(refuse)
		c.see(fires("told"), fires("brief"))
		c.expect(soon)
		c.see(fires("told"), fires("brief", over))

		c.rewrite(strings.ReplaceAll(deskOnly, "desk", "office"))
		c.respond(nil)
		c.expect(time.Minute, "b to office: firing brief", "b to office: resolved brief")
	})
}
