package program

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/feature/internal/embedded"
	"warren/fleet"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/node/controller"
	"warren/node/fault"
)

const (
	name = "telemetry"
	// askEvery is how often the program is asked what it finds wrong.
	askEvery = 10 * time.Second
	// fetchEvery is how often a missing program is asked for.
	fetchEvery = 3 * time.Second
	// readyTime is how long a request waits for a program that is starting.
	readyTime = 10 * time.Second
)

// Supervisor runs the program, and is the way to it while it comes and goes.
type Supervisor struct {
	program  embedded.Program
	samples  fleetv1connect.DeliveryServiceClient
	roster   atomic.Pointer[fleet.Roster]
	register atomic.Pointer[fleetv1.RegisterDigest]
	judges   []Judge
	// wake asks that the program be told the roster.
	wake chan struct{}

	mu      sync.Mutex
	state   programState
	changed chan struct{} // closed when state is another
}

// NewImage returns the telemetry program for one node.
func NewImage() *embedded.Image { return embedded.NewImage(name, built) }

// NewSupervisor starts nothing. dir is the program's folder, and peers reaches the other
// controllers for it.
func NewSupervisor(image *embedded.Image, dir string, peers http.RoundTripper, judges []Judge, log *slog.Logger) *Supervisor {
	s := &Supervisor{judges: judges, wake: make(chan struct{}, 1), changed: make(chan struct{})}
	s.program = embedded.Program{Image: image, Dir: dir, Peers: controller.Proxy(peers.RoundTrip), Log: log}
	s.samples = fleetv1connect.NewDeliveryServiceClient(rpc.Client(s, controller.URL))
	s.roster.Store(fleet.NewRoster(nil))
	return s
}

// Apply passes a new roster on to the program, and does not wait for that.
func (s *Supervisor) Apply(r *fleet.Roster) {
	s.roster.Store(r)
	s.tellSoon()
}

// ApplyRegister is Apply for a digest of the register.
func (s *Supervisor) ApplyRegister(d *fleetv1.RegisterDigest) {
	s.register.Store(d)
	s.tellSoon()
}

func (s *Supervisor) tellSoon() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Deliver gives the program a batch of samples.
func (s *Supervisor) Deliver(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	if state, _ := s.now(); state.receipts != nil {
		return state.receipts.deliver(ctx, s.samples, batch)
	}
	return s.samples.Deliver(ctx, batch)
}

// Problems are what the program finds wrong.
func (s *Supervisor) Problems() []string {
	state, _ := s.now()
	return state.problems
}

// programState is how the program is. The zero value is that it starts.
type programState struct {
	way      http.RoundTripper
	told     *fleet.Roster
	receipts *receipts
	problems []string
	ended    error
}

func (s *Supervisor) now() (programState, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state, s.changed
}

func (s *Supervisor) set(state programState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.state = state
	s.changed = make(chan struct{})
}

// Run runs the program and keeps its roster current, until ctx ends or it fails.
func (s *Supervisor) Run(ctx context.Context) error {
	// While the program is missing, requests go to another controller at once.
	for missing := s.program.Image.Missing(); missing != nil; missing = s.program.Image.Fetch(ctx) {
		s.set(programState{ended: missing})
		if !retry.Pause(ctx, fetchEvery) {
			return nil
		}
	}
	s.set(programState{})
	err := s.program.Run(ctx, s.attend)
	s.set(programState{ended: err})
	return err
}

// attend keeps the roster and the judged alerts of one run of the program current, until ctx ends.
func (s *Supervisor) attend(ctx context.Context, way http.RoundTripper) error {
	var running sync.WaitGroup
	defer running.Wait()
	var judgings []*judging
	startJudging := sync.OnceFunc(func() {
		for _, judge := range s.judges {
			j := &judging{Judge: judge, way: way}
			judgings = append(judgings, j)
			running.Go(func() { j.run(ctx) })
		}
	})

	runReceipts := &receipts{latest: map[sender]receipt{}}
	for to := recipientAt(way); ; {
		roster := s.roster.Load()
		wait := askEvery
		if problems, err := to.tell(ctx, roster, s.register.Load()); err == nil {
			if len(roster.GetMachines()) > 0 { // an empty roster would end every alert
				startJudging()
			}
			for _, j := range judgings {
				if problem := j.problem.Load(); problem != nil {
					problems = append(problems, *problem)
				}
			}
			s.set(programState{way: way, told: roster, receipts: runReceipts, problems: problems})
		} else { // it may be reading a long log
			s.set(programState{receipts: runReceipts, problems: []string{"the telemetry program does not answer, so this controller raises no alerts"}})
			wait = time.Second
		}

		select {
		case <-ctx.Done():
			return nil
		case <-s.wake:
		case <-time.After(wait):
		}
	}
}

// Do sends a request to the program, once that has the current roster.
func (s *Supervisor) Do(r *http.Request) (*http.Response, error) {
	unavailable := func(format string, args ...any) error {
		return fault.New(fault.Unavailable, format, args...).Because(controller.NotReady)
	}
	late := time.NewTimer(readyTime)
	defer late.Stop()
	for wanted := s.roster.Load(); ; {
		state, changed := s.now()
		switch {
		case state.ended != nil:
			return nil, unavailable("the controller keeps no history: %w", state.ended)
		case state.told == wanted, state.told == s.roster.Load():
			res, err := controller.Attempt(state.way, r)
			if errors.Is(err, controller.ErrInDoubt) {
				return nil, err
			}
			if err != nil {
				return nil, unavailable("the controller's telemetry program does not answer: %w", err)
			}
			return res, nil
		}
		select {
		case <-changed:
		case <-r.Context().Done():
			return nil, r.Context().Err()
		case <-late.C:
			return nil, unavailable("the controller is still loading its history, or its disk cannot be written to")
		}
	}
}
