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
	// repeatInterval is how often a device without changes is reported again. It is a little longer
	// than the usual polling interval, so that a device that changes in every poll gets no extra
	// reports.
	repeatInterval = 65 * time.Second
	// minReportInterval is the minimum time between two reports of one device's values. In a large
	// set, the minimum is intervalPerDevice times the number of devices instead. Either way, it is
	// capped at the source's interval and at one minute.
	minReportInterval = 5 * time.Second
	intervalPerDevice = 6 * time.Millisecond // 10,000 devices report once a minute
	// minUrgentInterval is the minimum time between two reports of one device's urgent changes.
	minUrgentInterval = time.Second
	// recallWait is how long the first reports wait for the controllers' records of the devices.
	recallWait = 3 * time.Second
	// recallInterval is how often the controllers are asked for their records again.
	recallInterval = 30 * time.Second
	// minResendInterval is the minimum time between two rounds of sending all inventories again. A
	// controller asks for such a round when it lacks some inventories.
	minResendInterval = 10 * time.Minute
	// The test of a source listens until no new device has appeared for testQuietPeriod, but for no
	// longer than maxTestDuration.
	testQuietPeriod = 2 * time.Second
	maxTestDuration = 8 * time.Second
)

// Recall asks a controller for its records of a source's devices. Pollers keep no devices on disk.
type Recall func(context.Context, *agentlessv1.RecallRequest) (*agentlessv1.RecallResponse, error)

// setRunner runs the device set of an open source. It keeps the kind listening, passes the
// controllers' records of the devices to the kind, and reports the devices. The source itself is
// polled by a schedule.
type setRunner struct {
	*Scheduler
	device  *device
	set     kind.DeviceSet
	devices *kind.Devices
	// sourceOnline is true if the source's last poll succeeded. polled is signalled after each
	// poll.
	sourceOnline atomic.Bool
	polled       chan struct{}
	// resendCount is incremented to have all inventories sent again.
	resendCount atomic.Uint64
	// keysWithOrders holds the keys of the devices that have had orders while another poller holds
	// the source. Only these devices are then reported.
	keysWithOrders sync.Map

	// states maps the key of every device to its report state. due is the subset of states that is
	// waiting to be reported. Only the goroutine of reportLoop uses these maps.
	states, due map[string]*reportState
}

// reportState records the last report of one device of a set, and the change that is still to be
// reported.
type reportState struct {
	reportedAt    time.Time
	pendingChange kind.Change
	lastInventory sentInventory
}

// newSetRunner returns a runner for d's device set, or nil if d has no device set.
func (s *Scheduler) newSetRunner(d *device) *setRunner {
	set, ok := d.prober.(kind.DeviceSet)
	if !ok {
		return nil
	}
	return &setRunner{
		Scheduler: s, device: d, set: set, devices: d.source.Devices, polled: make(chan struct{}, 1),
		states: map[string]*reportState{}, due: map[string]*reportState{},
	}
}

// run listens, recalls and reports until ctx ends. It calls pollNow whenever the kind asks for the
// source to be polled at once.
func (runner *setRunner) run(ctx context.Context, pollNow func()) {
	var running sync.WaitGroup
	defer running.Wait()

	recalled := make(chan struct{}, 1)
	running.Go(func() { runner.runListener(ctx) })
	running.Go(func() { runner.recallLoop(ctx, recalled) })
	running.Go(func() {
		// Wait for the first recall. Otherwise an inventory that lacks the controllers' facts would
		// replace their more complete inventory.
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

// runListener runs the kind's Listen method, if the kind has one, until ctx ends. It calls Listen
// again after a panic.
func (runner *setRunner) runListener(ctx context.Context) {
	listener, listens := runner.set.(kind.Listener)
	if !listens {
		return
	}

	for {
		panicErr := runner.device.catchPanic(func() error {
			listener.Listen(ctx)
			return nil
		})
		if panicErr == nil || !retry.Pause(ctx, time.Second) {
			return
		}
	}
}

// recallLoop fetches the controllers' records of the devices and passes them to the kind, until ctx
// ends. It signals the channel attempted each time it has fetched all records or has failed.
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

		// GetLacking means that the controller lacks the inventories of some devices.
		if res.GetLacking() && time.Since(resentAt) >= minResendInterval {
			resentAt = time.Now()
			runner.resendCount.Add(1)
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

		wakeReader(attempted)
		retry.Pause(ctx, wait)
	}
	wakeReader(attempted)
}

// recordSourcePoll records the outcome of a poll of the source itself. It is called once that poll
// is in the queue.
func (runner *setRunner) recordSourcePoll(p *agentlessv1.Poll) {
	runner.sourceOnline.Store(p.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE)
	wakeReader(runner.polled)
}

// reportLoop reports devices as they become due, until ctx ends.
func (runner *setRunner) reportLoop(ctx context.Context) {
	var repeatedAt time.Time
	for retry.Pause(ctx, minReportGap) {
		// Mark the devices that have changed as due. Of two changes to one device, the
		// higher-ranking one is kept.
		for key, change := range runner.devices.TakeChanges() {
			if !runner.shouldReport(key) {
				continue
			}
			state := cmp.Or(runner.states[key], &reportState{})
			if state.pendingChange == kind.Gone || state.pendingChange == kind.Left { // the device is back before its removal was reported
				state.pendingChange = kind.NoChange
				state.lastInventory = sentInventory{}
			}
			state.pendingChange = max(state.pendingChange, change)
			runner.states[key] = state
			runner.due[key] = state
		}

		if time.Since(repeatedAt) >= time.Second {
			repeatedAt = time.Now()
			runner.markRepeatsDue()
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

// markRepeatsDue marks devices as due if they have not been reported for repeatInterval. It is
// called every second and marks only a share of the devices, so that the reports of devices that
// appeared together are spread over half a minute.
func (runner *setRunner) markRepeatsDue() {
	quota := len(runner.states)/30 + 100
	cutoff := time.Now().Add(-repeatInterval)
	for key, state := range runner.states {
		if quota > 0 && state.pendingChange == kind.NoChange && state.reportedAt.Before(cutoff) {
			state.pendingChange = kind.ValuesChanged
			runner.due[key] = state
			quota--
		}
	}
}

// reportDue queues a poll for each due device whose minimum time between reports has passed. While
// the source is not online, it reports only removals and urgent changes.
func (runner *setRunner) reportDue(ctx context.Context) {
	pollInterval := source.Interval(runner.device.source.Source)
	reportInterval := max(minReportInterval, time.Duration(len(runner.states))*intervalPerDevice)
	reportInterval = min(reportInterval, pollInterval, time.Minute)

	now := time.Now()
	for key, state := range runner.due {
		online := runner.sourceOnline.Load()
		sinceReport := now.Sub(state.reportedAt)
		switch {
		// The device has been removed (Gone), or has left but may return (Left). The last report of
		// a device that has left still has its inventory and events.
		case state.pendingChange == kind.Gone, state.pendingChange == kind.Left:
			p := &agentlessv1.Poll{Device: fleet.DeviceID(runner.device.source.GetId(), key)}
			if state.pendingChange == kind.Left {
				p = runner.readDevice(key, false)
			}
			p.Gone = true
			runner.queue.Add(p, 0)
			delete(runner.states, key)
			delete(runner.due, key)
		// The device has an urgent change, or the source is online and an ordinary report is due.
		case state.pendingChange == kind.Urgent && sinceReport >= minUrgentInterval, online && sinceReport >= reportInterval:
			if !runner.queue.awaitRoom(ctx) {
				return
			}

			p := runner.readDevice(key, online)
			delay := min(maxReportDelay, reportInterval/5)
			state.lastInventory.dropIfUnchanged(p, runner.queue.Losses()+runner.resendCount.Load())
			if state.pendingChange == kind.Urgent {
				delay = 0
			}
			runner.queue.Add(p, delay)

			state.pendingChange = kind.ValuesChanged
			if online { // otherwise the device stays due, since its state is still to be reported
				state.reportedAt = now
				state.pendingChange = kind.NoChange
				delete(runner.due, key)
			}
		}
	}
}

// readDevice returns the current state of one device as a poll. online says whether the source is
// online. If it is not, the poll has only the inventory and events.
func (runner *setRunner) readDevice(key string, online bool) *agentlessv1.Poll {
	p, _ := runner.readDeviceAndStatus(key, online)
	return p
}

// readDeviceAndStatus is like readDevice, but also returns the status that the kind has given.
func (runner *setRunner) readDeviceAndStatus(key string, online bool) (_ *agentlessv1.Poll, status kind.Status) {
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
	if !status.LastHeard.IsZero() {
		p.QuietMs = proto.Uint64(uint64(max(time.Since(status.LastHeard).Milliseconds(), 0)))
	}
	if p.GetState() != agentlessv1.PollState_POLL_STATE_UNKNOWN {
		addSeries(p, r)
	}
	return p, status
}

// testSource polls the source, and adds a finding that names its first few devices. If the kind is
// a Listener, testSource gives it time to hear from the devices, and then polls again.
func (runner *setRunner) testSource(ctx context.Context) *agentlessv1.Poll {
	ctx, cancel := context.WithCancel(ctx)
	var listening sync.WaitGroup
	defer func() {
		cancel()
		listening.Wait()
	}()
	listening.Go(func() { runner.runListener(ctx) })

	p := runner.device.pollOnce(ctx)
	if _, listens := runner.set.(kind.Listener); listens && p.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE {
		start := time.Now()
		for previousCount := -1; time.Since(start) < maxTestDuration; retry.Pause(ctx, testQuietPeriod) {
			count, _ := runner.devices.Count()
			if count == previousCount || ctx.Err() != nil {
				break
			}
			previousCount = count
		}
		p = runner.device.pollOnce(ctx)
	}

	if keys := runner.devices.Keys(); len(keys) > 0 {
		const maxShown = 5
		var names []string
		for _, key := range keys[:min(len(keys), maxShown)] {
			names = append(names, cmp.Or(runner.readDevice(key, false).GetInventory().GetOrigin().GetName(), key))
		}
		if len(keys) > maxShown {
			names = append(names, fmt.Sprintf("and %d more", len(keys)-maxShown))
		}
		p.Findings = append(p.Findings, runner.device.safeText("Its devices: "+strings.Join(names, ", ")+"."))
	}
	return p
}
