package polling

import (
	"context"
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/fleet"
	"warren/fleet/job"
	"warren/node/fault"
)

// Carry answers each message with no steps.
func (fakeProgram) Carry(_ context.Context, node agentlessv1connect.ProgramServiceCarryServerStream) (err error) {
	for err == nil {
		if _, err = node.Receive(); err == nil {
			err = node.Send(&agentlessv1.Steps{})
		}
	}
	return err
}

func TestRightsOnADeviceSetAreThoseOnItsSource(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw, ben := s.gateway("gw"), s.technician("ben", false).Public().(ed25519.PublicKey)
		broker := shop("plant")
		broker.Kind = "mqtt"
		broker.Target = "mqtt://broker.invalid"
		broker.EveryMs = 60_000
		broker.Tags = []string{"lab"}
		s.save(broker)
		time.Sleep(2 * time.Second)
		admin, sensor := s.Owner.Public().(ed25519.PublicKey), fleet.DeviceID(broker.GetId(), "door")
		if err, tags := gw.Poller.MayAct(admin, sensor), gw.Poller.GroupsOf(sensor).Tags; err != nil || !slices.Equal(tags, broker.GetTags()) {
			t.Error(err, tags)
		}
		for want, err := range map[string]error{
			`does not let "ben"`: gw.Poller.MayAct(ben, sensor),
			"gw is not a poller": gw.Poller.MayAct(admin, fleet.DeviceID(broker.GetId(), "")),
			"is not a poller":    s.hub.Poller.MayAct(admin, sensor),
		} {
			if got := fault.Format(err); !strings.Contains(got, want) {
				t.Errorf("%q, want %q", got, want)
			}
		}
	})
}

func TestTheStreamOfOrdersBreaksWithItsContext(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		answers := 0
		err := s.gateway("gw").Poller.Carry(ctx, func(program job.Program) error {
			for err := program.Send(&agentlessv1.Orders{}); ; answers++ {
				if err == nil {
					_, err = program.Receive()
				}
				if err != nil {
					return err
				}
				time.AfterFunc(time.Second, cancel)
			}
		})
		if answers != 1 || err == nil {
			t.Error(answers, err)
		}
	})
}
