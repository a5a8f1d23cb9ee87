package polling

import (
	"crypto/ed25519"
	"strings"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/feature/agentless/signed"
	"warren/fleet"
	"warren/node/fault"
	"warren/node/peertls"
)

func TestAPollerChecksARequestItself(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw := s.gateway("gw")
		other := s.gateway("gw-2")
		ben := s.technician("ben", false)
		s.save(s.sealed(shop("shop"), "sesame", gw)) // and no time passes until it is asked for
		named := func(name string) *agentlessv1.Request {
			return &agentlessv1.Request{What: &agentlessv1.Request_Name{Name: name}}
		}
		draft := func(src *agentlessv1.Source) *agentlessv1.Request {
			return &agentlessv1.Request{What: &agentlessv1.Request_Draft{Draft: src}}
		}
		redirected, malformed := s.sealed(shop("shop"), "sesame", gw), shop("shop")
		redirected.Target, malformed.Target = "http://elsewhere.invalid/", "shop"
		for _, c := range []struct {
			name         string
			request      *agentlessv1.Request
			key          ed25519.PrivateKey
			poller, from *member
			want         string
		}{
			{"a source that was just added", named("shop"), s.Owner, gw, s.hub, "http://shop.invalid/ sesame"},
			{"a draft", draft(s.sealed(shop("new"), "other", gw)), s.Owner, gw, s.hub, "http://shop.invalid/ other"},
			{"a secret for another target", draft(redirected), s.Owner, gw, s.hub, "lacks the secret"},
			{"a malformed draft", draft(malformed), s.Owner, gw, s.hub, "cannot be used"},
			{"no such source", named("nothing"), s.Owner, gw, s.hub, "polls no source"},
			{"no grant", named("shop"), ben, gw, s.hub, "polls no source"},
			{"a draft of no admin", draft(shop("new")), ben, gw, s.hub, "not an admin"},
			{"signed by a controller", named("shop"), s.hub.key.Signer(), gw, s.hub, "not signed by a technician"},
			{"for another poller", named("shop"), s.Owner, other, s.hub, "for another poller"},
			{"passed on by a member", named("shop"), s.Owner, gw, other, "only a controller"},
		} {
			request, err := signed.SignRequest(c.request, s.Log(), c.poller.key.ID(), c.key, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			ctx := peertls.WithPeer(t.Context(), peertls.Peer{ID: c.from.key.ID()})
			poll, err := onceService{gw.Poller}.PollOnce(ctx, &agentlessv1.PollOnceRequest{Request: request})
			if got := poll.GetReason() + fault.Format(err); !strings.Contains(got, c.want) {
				t.Errorf("%s: %q, want %q", c.name, got, c.want)
			}
		}
	})
}

func TestActingNeedsARightAndAKindThatHasTheAction(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw, ben := s.gateway("gw"), s.technician("ben", false).Public().(ed25519.PublicKey)
		server := shop("server")
		server.Kind = "redfish"
		server.Target = "https://bmc.invalid"
		server.EveryMs = 60_000
		server.Options = map[string]string{"username": "root"}
		s.save(s.sealed(server, "sesame", gw))
		time.Sleep(2 * time.Second)
		admin, device := s.Owner.Public().(ed25519.PublicKey), fleet.DeviceID(server.GetId(), "")
		for _, c := range []struct {
			by                   *member
			author               ed25519.PublicKey
			device, action, want string
		}{
			{gw, admin, device, "reset", "reset with sesame"},
			{gw, admin, device, "dance", "has no action"},
			{gw, ben, device, "reset", `does not let "ben"`},
			{gw, s.hub.key.Public(), device, "reset", "does not let"},
			{gw, admin, fleet.DeviceID(server.GetId(), "other"), "reset", "not a poller"},
			{s.hub, admin, device, "reset", "not a poller"},
		} {
			done, err := c.by.Poller.Act(t.Context(), c.author, c.device, c.action)
			if got := done + fault.Format(err); !strings.Contains(got, c.want) {
				t.Errorf("%q, want %q", got, c.want)
			}
		}
	})
}
