package scheduler

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/source"
	"warren/internal/retry"
	"warren/programs/poller/kind"
)

const (
	// repeatInterval is how often a device without changes is reported again. It is a little more
	// than the usual interval, so that a device that changes in each poll is not repeated as well.
	repeatInterval = 65 * time.Second
	// minReportInterval is the least time between two reports of one device's values. A large set
	// waits intervalPerDevice for each of its devices instead. Neither exceeds the source's interval
	// or a minute.
	minReportInterval = 5 * time.Second
	intervalPerDevice = 6 * time.Millisecond // 10,000 devices report once a minute
	// minUrgentInterval is the least time between two reports of one device's urgent changes.
	minUrgentInterval = time.Second
	// recallWait is how long the first reports wait for the controllers' knowledge of the devices.
	recallWait = 3 * time.Second
	// recallInterval is how often the controllers are asked again.
	recallInterval = 30 * time.Second
	// minResendInterval is the least time between two rounds of sending all inventories again, which
	// a controller that lacks some asks for.
	minResendInterval = 10 * time.Minute
	// The test of a source listens until no new device has appeared for testQuiet, and for
	// maxTestListen at most.
	testQuiet     = 2 * time.Second
	maxTestListen = 8 * time.Second
)

// Recall asks a controller what it knows of a source's devices.
type Recall func(context.Context, *agentlessv1.RecallRequest) (*agentlessv1.RecallResponse, error)

// setRunner runs the device set of an open source. It keeps the kind listening, passes in what the
// controllers know, and reports the devices. A schedule polls the source itself.
type setRunner struct {
	*Scheduler
	device  *device
	set     kind.DeviceSet
	devices *kind.Devices
	// online is the outcome of the source's last poll. polled is signalled after each poll.
	online atomic.Bool
	polled chan struct{}
	// resends rises when all inventories are to be sent again.
	resends atomic.Uint64
	// orderedKeys holds the keys of the devices that have had orders while another poller holds the
	// source. Only these devices are then reported.
	orderedKeys sync.Map

	// reported holds the state of every device by key, and due holds the devices that wait to be
	// reported. Only the goroutine of reportLoop uses them.
	reported, due map[string]*reportState
}

// reportState is what has been reported of one device of a set, and what is pending.
type reportState struct {
	reportedAt    time.Time
	change        kind.Change
	lastInventory sentInventory
}

// newSetRunner returns nil unless d has a device set.
func (s *Scheduler) newSetRunner(d *device) *setRunner {
	set, ok := d.prober.(kind.DeviceSet)
	if !ok {
		return nil
	}
	return &setRunner{
		Scheduler: s, device: d, set: set, devices: d.source.Devices, polled: make(chan struct{}, 1),
		reported: map[string]*reportState{}, due: map[string]*reportState{},
	}
}

// run returns when ctx ends. It calls pollNow when the source should be polled at once.
func (runner *setRunner) run(ctx context.Context, pollNow func()) {
	var running sync.WaitGroup
	defer running.Wait()
	recalled := make(chan struct{}, 1)
	running.Go(func() { runner.listen(ctx) })
	running.Go(func() { runner.recallLoop(ctx, recalled) })
	running.Go(func() {
		// Wait for the first recall. An inventory that lacks what the controllers know would
		// replace their better one.
		retry.PauseOrWake(ctx, recallWait, recalled)
		runner.reportLoop(ctx)
	})
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-runner.devices.PollRequested:
			pollNow()
			retry.Pause(ctx, minUrgentInterval)
		}
	}
}

// listen runs the kind's Listen, if it has one, until ctx ends. It starts it again after a panic.
func (runner *setRunner) listen(ctx context.Context) {
	listener, listens := runner.set.(kind.Listener)
	if !listens {
		return
	}
	for {
		panicked := runner.device.catchPanic(func() error {
			listener.Listen(ctx)
			return nil
		})
		if panicked == nil || !retry.Pause(ctx, time.Second) {
			return
		}
	}
}

// recallLoop fetches what the controllers know of the devices and passes it to the kind, until ctx
// ends. It signals attempted whenever it has caught up or failed.
func (runner *setRunner) recallLoop(ctx context.Context, attempted chan<- struct{}) {
	backoff := retry.Backoff{First: time.Second, Max: recallInterval}
	var resentAt time.Time
	req := &agentlessv1.RecallRequest{Source: runner.device.source.GetId()}
	for runner.Recall != nil && ctx.Err() == nil {
		callCtx, cancel := context.WithTimeout(ctx, recallInterval)
		res, err := runner.Recall(callCtx, req)
		cancel()
		for _, known := range res.GetDevices() {
			// The only possible error is a panic, which catchPanic logs.
			_ = runner.device.catchPanic(func() error {
				runner.set.Recall(known)
				return nil
			})
		}
		if res.GetLacking() && time.Since(resentAt) >= minResendInterval {
			resentAt = time.Now()
			runner.resends.Add(1)
		}
		wait := recallInterval
		if err != nil {
			runner.log.Debug("devices were not recalled", "source", runner.device.source.GetName(), "err", err)
			wait = backoff.Next()
		} else {
			req.Cursor = res.GetCursor()
			if res.GetMore() && len(res.GetDevices()) > 0 {
				continue
			}
		}
		signal(attempted)
		retry.Pause(ctx, wait)
	}
	signal(attempted)
}

// sourcePolled records the outcome of a poll of the source itself. It is called once that poll is
// in the queue.
func (runner *setRunner) sourcePolled(p *agentlessv1.Poll) {
	runner.online.Store(p.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE)
	signal(runner.polled)
}

// reportLoop reports devices as they fall due, until ctx ends.
func (runner *setRunner) reportLoop(ctx context.Context) {
	var repeatedAt time.Time
	for retry.Pause(ctx, reportGap) {
		for key, change := range runner.devices.TakeChanges() {
			if !runner.shouldReport(key) {
				continue
			}
			state := cmp.Or(runner.reported[key], &reportState{})
			if state.change == kind.Gone || state.change == kind.Left { // the device is back before its removal was reported
				state.change = kind.NoChange
				state.lastInventory = sentInventory{}
			}
			state.change = max(state.change, change)
			runner.reported[key] = state
			runner.due[key] = state
		}
		if time.Since(repeatedAt) >= time.Second {
			repeatedAt = time.Now()
			runner.markRepeats()
		}
		runner.reportDue(ctx)
		select {
		case <-ctx.Done():
		case <-runner.devices.Changes:
		case <-runner.polled:
		case <-time.After(time.Second):
		}
	}
}

// markRepeats makes the devices due that have not been reported for repeatInterval. It is called
// each second and takes only a share of them, which spreads devices that appeared together over
// half a minute.
func (runner *setRunner) markRepeats() {
	room := len(runner.reported)/30 + 100
	cutoff := time.Now().Add(-repeatInterval)
	for key, state := range runner.reported {
		if room > 0 && state.change == kind.NoChange && state.reportedAt.Before(cutoff) {
			state.change = kind.Values
			runner.due[key] = state
			room--
		}
	}
}

// reportDue queues a poll for each due device whose least interval has passed. While the source is
// not online, it reports only removals and urgent changes.
func (runner *setRunner) reportDue(ctx context.Context) {
	every := source.Every(runner.device.source.Source)
	interval := max(minReportInterval, time.Duration(len(runner.reported))*intervalPerDevice)
	interval = min(interval, every, time.Minute)
	now := time.Now()
	for key, state := range runner.due {
		online := runner.online.Load()
		since := now.Sub(state.reportedAt)
		switch {
		case state.change == kind.Gone, state.change == kind.Left:
			p := &agentlessv1.Poll{Device: fleet.DeviceID(runner.device.source.GetId(), key)}
			if state.change == kind.Left {
				p = runner.read(key, false)
			}
			p.Gone = true
			runner.queue.Add(p, 0)
			delete(runner.reported, key)
			delete(runner.due, key)
		case state.change == kind.Urgent && since >= minUrgentInterval, online && since >= interval:
			if !runner.queue.awaitRoom(ctx) {
				return
			}
			p := runner.read(key, online)
			delay := min(maxDelay, interval/5)
			state.lastInventory.dropIfUnchanged(p, runner.queue.Losses()+runner.resends.Load())
			if state.change == kind.Urgent {
				delay = 0
			}
			runner.queue.Add(p, delay)
			state.change = kind.Values
			if online { // otherwise the device stays due, since its state is still to be reported
				state.reportedAt = now
				state.change = kind.NoChange
				delete(runner.due, key)
			}
		}
	}
}

// read returns the poll of one device. While the source is not online, the poll has only inventory
// and events.
func (runner *setRunner) read(key string, online bool) *agentlessv1.Poll {
	p, _ := runner.readWithStatus(key, online)
	return p
}

// readWithStatus is read, and also returns the status that the kind has given.
func (runner *setRunner) readWithStatus(key string, online bool) (_ *agentlessv1.Poll, status kind.Status) {
	d := runner.device
	r := kind.NewReading()
	err := d.catchPanic(func() error {
		status = runner.set.Read(key, r)
		return nil
	})
	p := &agentlessv1.Poll{Device: fleet.DeviceID(d.source.GetId(), key), Events: r.Events}
	if err != nil {
		status = kind.Status{Reason: err.Error()}
	} else {
		p.Inventory = r.Inventory
		p.Inventory.Class = cmp.Or(p.GetInventory().GetClass(), d.kind.Class)
		p.Inventory.Origin = &fleetv1.Origin{Key: key, Name: kind.Text(status.Name)}
	}
	if !online {
		return p, status
	}
	p.State = cmp.Or(status.State, agentlessv1.PollState_POLL_STATE_UNKNOWN)
	p.Address = status.Address
	p.Stopped = status.Stopped
	if status.Reason != "" {
		p.Reason = d.safeText(status.Reason)
	}
	if !status.Heard.IsZero() {
		p.QuietMs = proto.Uint64(uint64(max(time.Since(status.Heard).Milliseconds(), 0)))
	}
	if p.GetState() != agentlessv1.PollState_POLL_STATE_UNKNOWN {
		addSeries(p, r)
	}
	return p, status
}

// test polls the source once and names its first devices. It gives a Listener time to hear them,
// and then polls again.
func (runner *setRunner) test(ctx context.Context) *agentlessv1.Poll {
	ctx, cancel := context.WithCancel(ctx)
	var listening sync.WaitGroup
	defer func() {
		cancel()
		listening.Wait()
	}()
	listening.Go(func() { runner.listen(ctx) })
	p := runner.device.poll(ctx)
	if _, listens := runner.set.(kind.Listener); listens && p.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE {
		began := time.Now()
		for before := -1; time.Since(began) < maxTestListen; retry.Pause(ctx, testQuiet) {
			count, _ := runner.devices.Count()
			if count == before || ctx.Err() != nil {
				break
			}
			before = count
		}
		p = runner.device.poll(ctx)
	}
	if keys := runner.devices.Keys(); len(keys) > 0 {
		const shown = 5
		var names []string
		for _, key := range keys[:min(len(keys), shown)] {
			names = append(names, cmp.Or(runner.read(key, false).GetInventory().GetOrigin().GetName(), key))
		}
		if len(keys) > shown {
			names = append(names, fmt.Sprintf("and %d more", len(keys)-shown))
		}
		p.Findings = append(p.Findings, runner.device.safeText("Its devices: "+strings.Join(names, ", ")+"."))
	}
	return p
}
