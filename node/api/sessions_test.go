package api

import (
	"strings"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

func TestEndReportsASurvivingTerminal(t *testing.T) {
	w := newWorld(t)
	m, id, device := w.member(), session.NewID(), "unknown"
	own := &opened{info: &warrenv1.Session{Id: id.String(), Verb: "shell"}, end: func(error) {}}
	m.Opened = &Opened{live: map[session.ID]*opened{id: own}}
	w.local.Joined.Store(m)
	service, req := sessionService{w.local}, &warrenv1.EndSessionRequest{Id: id.String()}
	if _, err := service.End(by(t.Context(), 0), req); err != nil {
		t.Errorf("a command: %v", err)
	}
	own.heldOn.Store(&device)
	if _, err := service.End(by(t.Context(), 0), req); err == nil || !strings.Contains(err.Error(), "may still be running") {
		t.Errorf("a terminal that cannot be hung up: %v", err)
	}
}
