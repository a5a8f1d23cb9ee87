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
	// wakeAttempts is how many neighbours of a machine are asked to wake it, one after the other.
	// wakeWait is how long each neighbour may take.
	wakeAttempts = 3
	wakeWait     = 30 * time.Second
	// wakeBatchSize is how many machines one job wakes. Each machine takes up to neighbour.MaxCards
	// of the action's arguments.
	wakeBatchSize = action.MaxArgs / neighbour.MaxCards
)

// wakeService wakes members by having a neighbour on the same network send Wake-on-LAN packets.
type wakeService struct{ jobs *Jobs }

// sleeper is a machine to wake. It holds the result so far, and the neighbours that have not been
// asked yet.
type sleeper struct {
	*jobv1.WakeResult
	neighbours []neighbour.Neighbour
}

// Wake implements WakeService.
func (s wakeService) Wake(ctx context.Context, req *jobv1.WakeRequest) (*jobv1.WakeResponse, error) {
	if len(req.GetSelector()) == 0 {
		return nil, fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, or true for all machines").Says(fault.NoDevicesNamed)
	}

	sleepers, polled, err := s.jobs.planWake(ctx, req)
	if err != nil {
		return nil, err
	}

	out := &jobv1.WakeResponse{}
	if out.Results, err = s.jobs.switchOnPolled(ctx, polled, req, len(sleepers) == 0); err != nil {
		return nil, err
	}

	// In each attempt, ask the next neighbour of every machine for which nothing has been sent yet.
	for attempt := 0; attempt < wakeAttempts && !req.GetDryRun(); attempt++ {
		byNeighbour := map[string][]*sleeper{}
		for _, machine := range sleepers {
			if len(machine.neighbours) > 0 {
				byNeighbour[machine.neighbours[0].ID] = append(byNeighbour[machine.neighbours[0].ID], machine)
			}
		}

		var jobs errgroup.Group
		jobs.SetLimit(16)
		for _, group := range byNeighbour {
			for batch := range slices.Chunk(group, wakeBatchSize) {
				jobs.Go(func() error { return s.jobs.sendWake(ctx, batch, req.GetReason()) })
			}
		}
		if err := jobs.Wait(); err != nil {
			return nil, err
		}
	}

	for _, machine := range sleepers {
		out.Results = append(out.Results, machine.WakeResult)
	}
	slices.SortStableFunc(out.Results, func(a, b *jobv1.WakeResult) int { return strings.Compare(a.GetDevice(), b.GetDevice()) })
	return out, nil
}

// planWake applies the request's selector. It returns a sleeper for each member, with the
// neighbours that can wake it or the reason why there are none. polled has the selected devices
// without an agent.
func (js *Jobs) planWake(ctx context.Context, req *jobv1.WakeRequest) (out []*sleeper, polled []job.Agentless, err error) {
	f := js.devices.Finder(ctx)
	selector := req.GetSelector()
	technician, err := js.caller.Who(ctx)
	if err != nil {
		return nil, nil, err
	}

	all, _, err := f.Summarised(ctx, nil, "waking needs the machines' last inventories")
	if err != nil {
		return nil, nil, err
	}
	chosen, polled, err := js.selectDevices(ctx, f, selector, all, req.GetAgentless(), powerOnWork())
	if err != nil {
		return nil, nil, err
	}
	if len(chosen)+len(polled) == 0 {
		return nil, nil, noTargetError(f, selector, req.GetAgentless(), powerOnWork())
	}

	locations, err := js.locateMachines(f, all, technician.Name)
	if err != nil {
		return nil, nil, err
	}

	for _, d := range chosen {
		machine := &sleeper{WakeResult: &jobv1.WakeResult{Node: d.Record.GetId(), Device: d.Record.GetName(), State: jobv1.WakeState_WAKE_STATE_ONLINE}}
		out = append(out, machine)
		if d.Record.GetOnline() {
			continue
		}

		machine.neighbours, err = findNeighbours(ctx, f, d, locations)
		if missing, ok := errors.AsType[neighbour.NotFoundError](err); ok {
			machine.State = jobv1.WakeState_WAKE_STATE_NO_NEIGHBOUR
			machine.Reason = missing.Reason
			machine.Hint = missing.Hint
		} else if err != nil {
			return nil, nil, err
		} else {
			machine.setResult(machine.neighbours[0], jobv1.WakeState_WAKE_STATE_PLANNED)
		}
	}
	return out, polled, nil
}

// locateMachines returns, for each device, its site and addresses, and whether the technician may
// make it send Wake-on-LAN packets.
func (js *Jobs) locateMachines(f *directory.Finder, devices []search.Device, technician string) ([]neighbour.Machine, error) {
	trusted, err := f.Trusted(devices)
	if err != nil {
		return nil, err
	}

	now := js.machine.View.Now()
	members, _ := policy.Members(now.Log, time.Now())
	rules := policy.Compile(now.Policy, members)

	out := make([]neighbour.Machine, len(devices))
	for i, d := range devices {
		location := neighbour.Machine{ID: d.Record.GetId(), Name: d.Record.GetName(), Site: d.Record.GetSite(), Online: d.Record.GetOnline()}
		location.Allowed = jobRefusal(rules, technician, trusted[i], "root") == nil
		for _, text := range d.Summary.GetIps() {
			if a, err := netip.ParseAddr(text); err == nil {
				location.Addresses = append(location.Addresses, a)
			}
		}
		// There are no endpoints if the policy keeps the two machines apart.
		published, _ := js.machine.View.Facts().Endpoints(trusted[i].ID)
		for _, e := range published.Addresses {
			location.Endpoints = append(location.Endpoints, e.Addr())
		}
		out[i] = location
	}
	return out, nil
}

// findNeighbours returns the machines that can wake d. If there are none, the error is a
// neighbour.NotFoundError.
func findNeighbours(ctx context.Context, f *directory.Finder, d search.Device, locations []neighbour.Machine) ([]neighbour.Neighbour, error) {
	switch state := f.Hit(d).GetInventoryState(); {
	case d.Record.GetOwnership() == "byod":
		return nil, neighbour.NotFoundError{Reason: "a private machine does not report its network", Hint: "ask its owner to switch it on"}
	case state == fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS:
		return nil, neighbour.NotFoundError{Reason: "the policy does not let you read its inventory", Hint: "ask an admin for any right on it other than ping"}
	case state != fleetv1.InventoryState_INVENTORY_STATE_REPORTED:
		return nil, neighbour.NotFoundError{Reason: "it has never reported its network", Hint: "switch it on by hand this once"}
	}

	res, err := f.Inventory(ctx, &fleetv1.InventoryRequest{Node: d.Record.GetId(), WithoutPackages: true})
	if err != nil {
		return nil, err
	}
	location := locations[slices.IndexFunc(locations, func(m neighbour.Machine) bool { return m.ID == d.Record.GetId() })]
	return neighbour.Find(location, res.GetInventory().GetInterfaces(), locations)
}

// setResult records the state, and the neighbour through which the machine is woken.
func (s *sleeper) setResult(n neighbour.Neighbour, state jobv1.WakeState) {
	s.State = state
	s.Via = n.Name
	s.Macs = nil
	for _, c := range n.Cards {
		s.Macs = append(s.Macs, c.MAC)
	}
}

// sendWake asks one neighbour to wake a batch of machines, and records the results in the batch.
// All machines in the batch must have the same next neighbour.
func (js *Jobs) sendWake(ctx context.Context, batch []*sleeper, reason string) error {
	via := batch[0].neighbours[0]
	work := &jobv1.Action{Name: action.WakeName}
	var names []string
	for _, machine := range batch {
		names = append(names, machine.GetDevice())
		for _, c := range machine.neighbours[0].Cards {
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
	defer j.Cancel() // harmless once the job is over

	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-j.Done():
	case <-time.After(wakeWait):
	}

	result := j.Results(true)[0]
	for _, machine := range batch {
		n := machine.neighbours[0]
		sent := slices.ContainsFunc(result.GetChanges(), func(change *jobv1.Change) bool {
			return slices.ContainsFunc(n.Cards, func(c neighbour.Card) bool { return c.String() == change.GetSubject() })
		})
		machine.Job = j.ID.String()
		if sent || result.GetState() == jobv1.State_STATE_DONE {
			machine.setResult(n, jobv1.WakeState_WAKE_STATE_SENT)
			machine.neighbours = nil
			machine.Reason = ""
			machine.Hint = ""
			continue
		}

		firstErrorLine, _, _ := strings.Cut(validText(result.GetStderr()), "\n")
		machine.setResult(n, jobv1.WakeState_WAKE_STATE_FAILED)
		machine.neighbours = machine.neighbours[1:]
		machine.Reason = fmt.Sprintf("%s has not sent: %.200s", via.Name, cmp.Or(firstErrorLine, result.GetReason(), "it does not answer"))
		machine.Hint = cmp.Or(result.GetHint(), "warren job show "+j.ID.Short())
	}
	return nil
}
