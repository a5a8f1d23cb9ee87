package controller

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

// linksTo has a controller for each handler; nil is one that is down.
func linksTo(t *testing.T, handlers ...http.HandlerFunc) *Links {
	var ids []identity.NodeID
	pipes := map[identity.NodeID]*peertls.Pipe{}
	for i, h := range handlers {
		id, p := identity.NodeID{byte(i + 1)}, peertls.NewPipe()
		ids = append(ids, id)
		pipes[id] = p
		if h == nil {
			_ = p.Close()
			continue
		}
		server := peertls.Server(h, nil)
		go func() { _ = server.Serve(p) }()
		t.Cleanup(func() { _ = server.Close() })
	}
	return &Links{
		Controllers: func() []identity.NodeID { return ids },
		Connect:     func(id identity.NodeID) *http.Transport { return peertls.Transport(pipes[id].Dial) },
	}
}

func TestTheFirstControllerThatCanAnswers(t *testing.T) {
	older := http.NotFound
	loading := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(ServedHeader, "1")
		Refuse(w, r, fault.New(fault.Unavailable, "still loading").Because(NotReady))
	}
	echo := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(ServedHeader, "1")
		_, _ = io.Copy(w, r.Body)
	}
	for want, controllers := range map[string][]http.HandlerFunc{
		"the question":          {nil, older, loading, echo},
		"no controller answers": {nil, nil},
		"too old for this":      {older, nil},
		"still loading":         {loading, nil},
	} {
		for _, path := range []string{"/api/v1/query", "/warren.fleet.v1.QueryService/Any"} {
			r, _ := http.NewRequest(http.MethodPost, URL+path, strings.NewReader("the question"))
			res, err := linksTo(t, controllers...).Do(r)
			if err != nil {
				if fault.KindOf(err) != fault.Unavailable || !strings.Contains(err.Error(), want) {
					t.Errorf("%s: %v, want %q", path, err, want)
				}
				continue
			}
			got, _ := io.ReadAll(res.Body)
			_ = res.Body.Close()
			if string(got) != want {
				t.Errorf("%s: %q, want %q", path, got, want)
			}
		}
	}
}

func TestATestNotificationIsNotSentTwice(t *testing.T) {
	breaks := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	answers := func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(ServedHeader, "1") }
	for i, c := range []struct {
		path     string
		first    http.HandlerFunc
		passedOn bool
	}{
		{fleetv1connect.NotifyServiceTestProcedure, breaks, false},
		{fleetv1connect.NotifyServiceTestProcedure, nil, true},
		{fleetv1connect.NotifyServiceTestProcedure, http.NotFound, true},
		{fleetv1connect.NotifyServiceListReceiversProcedure, breaks, true},
	} {
		r, _ := http.NewRequest(http.MethodPost, URL+c.path, strings.NewReader("desk"))
		res, err := linksTo(t, c.first, answers).Do(r)
		if err == nil {
			_ = res.Body.Close()
		}
		if (err == nil) != c.passedOn || err != nil && fault.KindOf(err) != fault.Unavailable {
			t.Errorf("case %d: %v", i, err)
		}
	}
}
