//go:build linux

package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"testing"

	"warren/internal/testing/waittest"
)

type ticket struct {
	ID, State, Assignee, Deadline string
	Timeline                      []struct{ ID, Kind, Time string }
}

func (t ticket) kinds() string {
	var kinds []string
	for _, e := range t.Timeline {
		kinds = append(kinds, e.Kind)
	}
	return strings.Join(kinds, " ")
}

// Each of two voters works while the other is off, so neither has a quorum or hears of the other.
func TestTwoControllersTakeTicketsApartAndMerge(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	var posted sync.Map // the last status, by key
	system := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct{ Key, Status string }
		if json.NewDecoder(r.Body).Decode(&body) == nil {
			posted.Store(body.Key, body.Status)
		}
	}))
	defer system.Close()
	isPosted := func(id, want string) {
		t.Helper()
		until(t, timeout, fmt.Sprintf("the ticket system has %s as %s", id, want), func() bool { got, _ := posted.Load(id); return got == want })
	}
	m := newMesh(t)
	hq := m.found()
	second := m.grow(hq, "hq-2")[0]
	anna, kiosk := m.join(hq, "anna", "--role", "technician", "--admin"), m.join(hq, "kiosk")
	until(t, timeout, "the webhook is added", func() bool {
		return hq.run("alerts", "notify", "add", "webhook", "system", "--tickets", "--secret-file", m.file("url", system.URL+"/hook")).Code == 0
	})
	agree(t, hq, second, anna, kiosk)
	shared := read[ticket](kiosk, "tickets", "ask", "The printer jams").ID
	hq.prints(shared, "tickets")
	second.prints(shared, "tickets")
	isPosted(shared, "open")

	second.crash()
	anna.prints(shared, "tickets")
	first := read[ticket](anna, "tickets", "open", "Taken by hq").ID
	anna.must("tickets", "assign", shared, "anna")
	anna.must("tickets", "close", shared, "It prints again.")
	isPosted(shared, "closed")

	hq.crash()
	waiting := read[struct {
		ID     string
		Unsent bool
	}](kiosk, "tickets", "ask", "Written with no controller")
	if !waiting.Unsent {
		t.Error("a ticket counts as sent while no controller runs")
	}
	kiosk.must("tickets", "reply", shared, "Now it smokes.")
	second.up()
	anna.prints("Now it smokes.", "tickets", "show", shared)
	anna.refused(4, "there is no ticket", "tickets", "show", first)
	other := read[ticket](anna, "tickets", "open", "Taken by hq-2").ID
	anna.must("tickets", "answer", waiting.ID, "We have it.")
	kiosk.prints("We have it.", "tickets", "mine", waiting.ID)

	hq.up()
	until(t, timeout, "both have the same four tickets", func() bool {
		here, there := read[[]ticket](hq, "tickets", "--all"), read[[]ticket](second, "tickets", "--all")
		return len(here) == 4 && reflect.DeepEqual(here, there) &&
			reflect.DeepEqual(read[ticket](hq, "tickets", "show", shared), read[ticket](second, "tickets", "show", shared))
	})
	// Who closed it had not seen the reply.
	if got := read[ticket](second, "tickets", "show", shared); got.State != "open" || got.Assignee != "anna" || got.kinds() != "requested assigned closed reply" {
		t.Errorf("the merged ticket is %+v", got)
	}
	for _, id := range []string{shared, first, other, waiting.ID} {
		isPosted(id, "open")
	}
}

func TestAnAcknowledgedTicketOutlivesItsController(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	second := m.grow(hq, "hq-2")[0]
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	agree(t, hq, second, anna)

	asked := read[ticket](hq, "tickets", "ask", "From a user").ID
	opened := read[ticket](hq, "tickets", "open", "From a technician").ID
	hq.must("tickets", "answer", opened, "The last word.")
	hq.crash()

	anna.must("tickets", "show", asked)
	if got := read[ticket](anna, "tickets", "show", opened); got.kinds() != "opened answer" {
		t.Errorf("the other controller has %+v", got)
	}
	anna.refused(4, "another controller does not answer", "tickets", "show", "T-0000000000")
}
