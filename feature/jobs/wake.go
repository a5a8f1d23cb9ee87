package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/policy"
	"warren/fleet/job"
	"warren/fleet/job/action"
	"warren/fleet/neighbour"
	"warren/fleet/search"
	"warren/node/directory"
	"warren/node/fault"
)

const (
	// wakeAttempts is how many neighbours of a machine are asked, one after the other,
	// and wakeWait how long each may take.
	wakeAttempts = 3
	wakeWait     = 30 * time.Second
	// wakeBatch machines share a job: each may have neighbour.MaxCards arguments.
	wakeBatch = action.MaxArgs / neighbour.MaxCards
)

// wakeService wakes members through their neighbours.
type wakeService struct{ jobs *Jobs }

// sleeper is a machine to wake, with the neighbours that are yet to be asked.
type sleeper struct {
	*jobv1.WakeResult
	neighbours []neighbour.Neighbour
}

// Wake implements WakeService.
func (s wakeService) Wake(ctx context.Context, req *jobv1.WakeRequest) (*jobv1.WakeResponse, error) {
	if len(req.GetSelector()) == 0 {
		return nil, fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, or true for all machines")
	}
	sleepers, polled, err := s.jobs.sleepers(ctx, req)
	if err != nil {
		return nil, err
	}
	out := &jobv1.WakeResponse{}
	if out.Results, err = s.jobs.switchOn(ctx, polled, req, len(sleepers) == 0); err != nil {
		return nil, err
	}
	for attempt := 0; attempt < wakeAttempts && !req.GetDryRun(); attempt++ {
		byNeighbour := map[string][]*sleeper{}
		for _, one := range sleepers {
			if len(one.neighbours) > 0 {
				byNeighbour[one.neighbours[0].ID] = append(byNeighbour[one.neighbours[0].ID], one)
			}
		}
		var jobs errgroup.Group
		jobs.SetLimit(16)
		for _, all := range byNeighbour {
			for batch := range slices.Chunk(all, wakeBatch) {
				jobs.Go(func() error { return s.jobs.sendWake(ctx, batch, req.GetReason()) })
			}
		}
		if err := jobs.Wait(); err != nil {
			return nil, err
		}
	}
	for _, one := range sleepers {
		out.Results = append(out.Results, one.WakeResult)
	}
	slices.SortStableFunc(out.Results, func(a, b *jobv1.WakeResult) int { return strings.Compare(a.GetDevice(), b.GetDevice()) })
	return out, nil
}

// sleepers are the machines of a selector, each with its plan or why there is none,
// and polled its devices without an agent.
func (js *Jobs) sleepers(ctx context.Context, req *jobv1.WakeRequest) (out []*sleeper, polled []job.Agentless, err error) {
	f := js.devices.Finder(ctx)
	selector := req.GetSelector()
	who, err := js.caller.Who(ctx)
	if err != nil {
		return nil, nil, err
	}
	all, _, err := f.Summarised(ctx, nil, "waking needs the machines' last inventories")
	if err != nil {
		return nil, nil, err
	}
	chosen, polled, err := js.selectAmong(ctx, f, selector, all, req.GetAgentless(), powerOnWork())
	if err != nil {
		return nil, nil, err
	}
	if len(chosen)+len(polled) == 0 {
		return nil, nil, noTarget(f, selector, req.GetAgentless(), powerOnWork())
	}
	places, err := js.places(f, all, who.Name)
	if err != nil {
		return nil, nil, err
	}
	for _, d := range chosen {
		one := &sleeper{WakeResult: &jobv1.WakeResult{Node: d.Record.GetId(), Device: d.Record.GetName(), State: jobv1.WakeState_WAKE_STATE_ONLINE}}
		out = append(out, one)
		if d.Record.GetOnline() {
			continue
		}
		one.neighbours, err = neighboursOf(ctx, f, d, places)
		if why, ok := errors.AsType[neighbour.Missing](err); ok {
			one.State = jobv1.WakeState_WAKE_STATE_NO_NEIGHBOUR
			one.Reason = why.Reason
			one.Hint = why.Hint
		} else if err != nil {
			return nil, nil, err
		} else {
			one.through(one.neighbours[0], jobv1.WakeState_WAKE_STATE_PLANNED)
		}
	}
	return out, polled, nil
}

// places says where machines are, and whether a technician may have them send.
func (js *Jobs) places(f *directory.Finder, devices []search.Device, technician string) ([]neighbour.Machine, error) {
	trusted, err := f.Trusted(devices)
	if err != nil {
		return nil, err
	}
	now := js.machine.View.Now()
	members, _ := policy.Members(now.Log, time.Now())
	rules := policy.Compile(now.Policy, members)
	out := make([]neighbour.Machine, len(devices))
	for i, d := range devices {
		place := neighbour.Machine{ID: d.Record.GetId(), Name: d.Record.GetName(), Site: d.Record.GetSite(), Online: d.Record.GetOnline()}
		place.Allowed = jobRefusal(rules, technician, trusted[i], "root") == nil
		for _, text := range d.Summary.GetIps() {
			if a, err := netip.ParseAddr(text); err == nil {
				place.Addresses = append(place.Addresses, a)
			}
		}
		published, _ := js.machine.View.Facts().Endpoints(trusted[i].ID) // none if the two may not meet
		for _, e := range published.Addresses {
			place.Endpoints = append(place.Endpoints, e.Addr())
		}
		out[i] = place
	}
	return out, nil
}

func neighboursOf(ctx context.Context, f *directory.Finder, d search.Device, places []neighbour.Machine) ([]neighbour.Neighbour, error) {
	switch state := f.Hit(d).GetInventoryState(); {
	case d.Record.GetOwnership() == "byod":
		return nil, neighbour.Missing{Reason: "a private machine does not report its network", Hint: "ask its owner to switch it on"}
	case state == fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS:
		return nil, neighbour.Missing{Reason: "the policy does not let you read its inventory", Hint: "ask an admin for any right on it other than ping"}
	case state != fleetv1.InventoryState_INVENTORY_STATE_REPORTED:
		return nil, neighbour.Missing{Reason: "it has never reported its network", Hint: "switch it on by hand this once"}
	}
	res, err := f.Inventory(ctx, &fleetv1.InventoryRequest{Node: d.Record.GetId(), WithoutPackages: true})
	if err != nil {
		return nil, err
	}
	self := places[slices.IndexFunc(places, func(m neighbour.Machine) bool { return m.ID == d.Record.GetId() })]
	return neighbour.Of(self, res.GetInventory().GetInterfaces(), places)
}

func (s *sleeper) through(n neighbour.Neighbour, state jobv1.WakeState) {
	s.State = state
	s.Via = n.Name
	s.Macs = nil
	for _, c := range n.Cards {
		s.Macs = append(s.Macs, c.MAC)
	}
}

// sendWake has the next neighbour of some sleepers, which is the same for all, wake them.
func (js *Jobs) sendWake(ctx context.Context, batch []*sleeper, reason string) error {
	via := batch[0].neighbours[0]
	work := &jobv1.Action{Name: action.WakeName}
	var names []string
	for _, one := range batch {
		names = append(names, one.GetDevice())
		for _, c := range one.neighbours[0].Cards {
			work.Args = append(work.Args, c.String())
		}
	}
	d, err := js.draftJob(ctx, &jobv1.Spec{
		Selector: []string{via.ID}, Work: &jobv1.Work{What: &jobv1.Work_Action{Action: work}},
		Terms: &jobv1.Terms{Name: fmt.Sprintf("wake %.59s", strings.Join(names, " ")), Reason: reason, TimeoutSeconds: uint32(wakeWait.Seconds())},
	}, true)
	if err != nil {
		return err
	}
	j, err := js.startDirect(ctx, d, nil)
	if err != nil {
		return err
	}
	defer j.Cancel() // harmless once it is over
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-j.Done():
	case <-time.After(wakeWait):
	}
	result := j.Results(true)[0]
	for _, one := range batch {
		n := one.neighbours[0]
		sent := slices.ContainsFunc(result.GetChanges(), func(change *jobv1.Change) bool {
			return slices.ContainsFunc(n.Cards, func(c neighbour.Card) bool { return c.String() == change.GetSubject() })
		})
		one.Job = j.ID.String()
		if sent || result.GetState() == jobv1.State_STATE_DONE {
			one.through(n, jobv1.WakeState_WAKE_STATE_SENT)
			one.neighbours = nil
			one.Reason = ""
			one.Hint = ""
			continue
		}
		said, _, _ := strings.Cut(validText(result.GetStderr()), "\n")
		one.through(n, jobv1.WakeState_WAKE_STATE_FAILED)
		one.neighbours = one.neighbours[1:]
		one.Reason = fmt.Sprintf("%s has not sent: %.200s", via.Name, cmp.Or(said, result.GetReason(), "it does not answer"))
		one.Hint = cmp.Or(result.GetHint(), "warren job show "+j.ID.Short())
	}
	return nil
}
