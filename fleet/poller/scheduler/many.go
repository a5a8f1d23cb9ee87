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
	"warren/fleet/poller/kind"
	"warren/fleet/source"
	"warren/internal/retry"
)

const (
	// repeatDevices is how often each of many devices is reported at least. It is a little more
	// than the usual interval, so that a device with news in each is not repeated as well.
	repeatDevices = 65 * time.Second
	// The values of one device are reported every valuesGap at most, and a large source's every
	// valuesCost for each of its devices, unless its interval is shorter. Urgent news of one
	// device is reported every urgentGap at most.
	valuesGap  = 5 * time.Second
	valuesCost = 6 * time.Millisecond
	urgentGap  = time.Second

	// Reports wait for the first recall for recallWait. It is repeated every recallEvery.
	recallWait, recallEvery = 3 * time.Second, 30 * time.Second
	// resendEvery is how often all inventories are sent again at most, for a controller that lacks some.
	resendEvery = 10 * time.Minute
	// A test listens until no device has come for testQuiet, and for testListen at most.
	testQuiet, testListen = 2 * time.Second, 8 * time.Second
)

// Recall asks a controller what it knows of a source's devices.
type Recall func(context.Context, *agentlessv1.RecallRequest) (*agentlessv1.RecallResponse, error)

// hub is an open source with many devices. It listens, recalls, and reports the devices, while a
// schedule polls the source itself.
type hub struct {
	*Scheduler
	device  *device
	many    kind.Many
	devices *kind.Devices
	// online is the outcome of the source's last poll, and polled has a value after each.
	online atomic.Bool
	polled chan struct{}
	// resends rises when all inventories are to be sent again.
	resends atomic.Uint64
	// acted has the keys of the devices that orders were for, where another poller holds the source.
	// Only those are then reported.
	acted sync.Map

	// reported is by key, and due has those with news. Only report uses them.
	reported, due map[string]*reported
}

// reported is what has been reported of one of many devices.
type reported struct {
	at   time.Time
	news kind.News
	sent sentInventory
}

// hubOf gives nil unless d has many devices.
func (s *Scheduler) hubOf(d *device) *hub {
	many, ok := d.prober.(kind.Many)
	if !ok {
		return nil
	}
	return &hub{
		Scheduler: s, device: d, many: many, devices: d.source.Devices, polled: make(chan struct{}, 1),
		reported: map[string]*reported{}, due: map[string]*reported{},
	}
}

// run returns when ctx ends. It calls again when the source should be polled at once.
func (h *hub) run(ctx context.Context, again func()) {
	var running sync.WaitGroup
	defer running.Wait()
	recalled := make(chan struct{}, 1)
	running.Go(func() { h.listen(ctx) })
	running.Go(func() { h.keepRecalled(ctx, recalled) })
	running.Go(func() {
		// An inventory that lacks what is known already would replace a better one.
		retry.PauseOrWake(ctx, recallWait, recalled)
		h.report(ctx)
	})
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-h.devices.Again:
			again()
			retry.Pause(ctx, urgentGap)
		}
	}
}

func (h *hub) listen(ctx context.Context) {
	listener, listens := h.many.(kind.Listener)
	for listens && h.device.guard(func() error {
		listener.Listen(ctx)
		return nil
	}) != nil {
		listens = retry.Pause(ctx, time.Second)
	}
}

// keepRecalled signals after each attempt.
func (h *hub) keepRecalled(ctx context.Context, attempted chan<- struct{}) {
	backoff := retry.Backoff{First: time.Second, Max: recallEvery}
	var resent time.Time
	for req := (&agentlessv1.RecallRequest{Source: h.device.source.GetId()}); h.Recall != nil && ctx.Err() == nil; {
		call, cancel := context.WithTimeout(ctx, recallEvery)
		res, err := h.Recall(call, req)
		cancel()
		for _, known := range res.GetDevices() {
			// guard logs a panic, and there is no other error.
			_ = h.device.guard(func() error {
				h.many.Recall(known)
				return nil
			})
		}
		if res.GetLacking() && time.Since(resent) >= resendEvery {
			resent = time.Now()
			h.resends.Add(1)
		}
		wait := recallEvery
		if err != nil {
			h.log.Debug("devices were not recalled", "source", h.device.source.GetName(), "err", err)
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

// note takes in a poll of the source, once that is in the queue.
func (h *hub) note(p *agentlessv1.Poll) {
	h.online.Store(p.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE)
	signal(h.polled)
}

// report reports devices as they fall due, until ctx ends.
func (h *hub) report(ctx context.Context) {
	var repeated time.Time
	for retry.Pause(ctx, reportGap) {
		for key, news := range h.devices.Take() {
			if !h.reports(key) {
				continue
			}
			r := cmp.Or(h.reported[key], &reported{})
			if r.news == kind.Gone || r.news == kind.Left { // and it is back
				r.news, r.sent = kind.NoNews, sentInventory{}
			}
			r.news = max(r.news, news)
			h.reported[key] = r
			h.due[key] = r
		}
		if time.Since(repeated) >= time.Second {
			repeated = time.Now()
			h.repeat()
		}
		h.reportDue(ctx)
		select {
		case <-ctx.Done():
		case <-h.devices.Wake:
		case <-h.polled:
		case <-time.After(time.Second):
		}
	}
}

// repeat makes the devices due that have had no news for long. It takes only a share of them
// each second, which spreads those that came together over half a minute.
func (h *hub) repeat() {
	room, long := len(h.reported)/30+100, time.Now().Add(-repeatDevices)
	for key, r := range h.reported {
		if room > 0 && r.news == kind.NoNews && r.at.Before(long) {
			r.news, h.due[key] = kind.Values, r
			room--
		}
	}
}

func (h *hub) reportDue(ctx context.Context) {
	every := source.Every(h.device.source.Source)
	gap := min(max(valuesGap, time.Duration(len(h.reported))*valuesCost), every, time.Minute)
	now := time.Now()
	for key, r := range h.due {
		online, since := h.online.Load(), now.Sub(r.at)
		switch {
		case r.news == kind.Gone, r.news == kind.Left:
			p := &agentlessv1.Poll{Device: fleet.DeviceID(h.device.source.GetId(), key)}
			if r.news == kind.Left {
				p = h.read(key, false)
			}
			p.Gone = true
			h.queue.Add(p, 0)
			delete(h.reported, key)
			delete(h.due, key)
		case r.news == kind.Urgent && since >= urgentGap, online && since >= gap:
			if !h.queue.awaitRoom(ctx) {
				return
			}
			p, delay := h.read(key, online), min(maxDelay, gap/5)
			r.sent.keepIfNews(p, h.queue.Losses()+h.resends.Load())
			if r.news == kind.Urgent {
				delay = 0
			}
			h.queue.Add(p, delay)
			r.news = kind.Values
			if online { // or else its state is still to be reported
				r.at, r.news = now, kind.NoNews
				delete(h.due, key)
			}
		}
	}
}

// read is the poll of one device. While the source is not online, it has only inventory and events.
func (h *hub) read(key string, online bool) *agentlessv1.Poll {
	p, _ := h.readStatus(key, online)
	return p
}

func (h *hub) readStatus(key string, online bool) (_ *agentlessv1.Poll, status kind.Status) {
	d, r := h.device, kind.NewReading()
	err := d.guard(func() error {
		status = h.many.Read(key, r)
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
		p.Reason = d.text(status.Reason)
	}
	if !status.Heard.IsZero() {
		p.QuietMs = proto.Uint64(uint64(max(time.Since(status.Heard).Milliseconds(), 0))) //nolint:gosec // not negative
	}
	if p.GetState() != agentlessv1.PollState_POLL_STATE_UNKNOWN {
		addSeries(p, r)
	}
	return p, status
}

// test polls, and gives a listener the time to hear what is there.
func (h *hub) test(ctx context.Context) *agentlessv1.Poll {
	ctx, cancel := context.WithCancel(ctx)
	var listening sync.WaitGroup
	defer func() {
		cancel()
		listening.Wait()
	}()
	listening.Go(func() { h.listen(ctx) })
	p := h.device.poll(ctx)
	if _, listens := h.many.(kind.Listener); listens && p.GetState() == agentlessv1.PollState_POLL_STATE_ONLINE {
		for began, before := time.Now(), -1; time.Since(began) < testListen; retry.Pause(ctx, testQuiet) {
			count, _ := h.devices.Count()
			if count == before || ctx.Err() != nil {
				break
			}
			before = count
		}
		p = h.device.poll(ctx)
	}
	if keys := h.devices.Keys(); len(keys) > 0 {
		const shown = 5
		var names []string
		for _, key := range keys[:min(len(keys), shown)] {
			names = append(names, cmp.Or(h.read(key, false).GetInventory().GetOrigin().GetName(), key))
		}
		if len(keys) > shown {
			names = append(names, fmt.Sprintf("and %d more", len(keys)-shown))
		}
		p.Findings = append(p.Findings, h.device.text("Its devices: "+strings.Join(names, ", ")+"."))
	}
	return p
}
