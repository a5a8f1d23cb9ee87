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
	programName = "telemetry"
	// pollInterval is how often the program is asked for its problems.
	pollInterval = 10 * time.Second
	// fetchInterval is the time between attempts to fetch the program, if this build does not
	// contain it.
	fetchInterval = 3 * time.Second
	// readyTimeout is how long a request waits for a program that is starting.
	readyTimeout = 10 * time.Second
)

// Supervisor runs the telemetry program, keeps its roster up to date and passes requests on to it.
// One Supervisor lasts across restarts of the program.
type Supervisor struct {
	program        embedded.Program
	samples        fleetv1connect.DeliveryServiceClient
	roster         atomic.Pointer[fleet.Roster]
	registerDigest atomic.Pointer[fleetv1.RegisterDigest]
	evaluators     []Evaluator
	// updateNeeded signals that there is a new roster or digest to send.
	updateNeeded chan struct{}

	mu      sync.Mutex
	state   programState
	changed chan struct{} // closed when state changes
}

// NewImage returns the telemetry program for one node.
func NewImage() *embedded.Image { return embedded.NewImage(programName, built) }

// NewSupervisor returns a Supervisor, and starts nothing. dir is the program's folder. The program
// reaches the other controllers through peers.
func NewSupervisor(image *embedded.Image, dir string, peers http.RoundTripper, evaluators []Evaluator, log *slog.Logger) *Supervisor {
	s := &Supervisor{evaluators: evaluators, updateNeeded: make(chan struct{}, 1), changed: make(chan struct{})}
	s.program = embedded.Program{Image: image, Dir: dir, Peers: controller.Proxy(peers.RoundTrip), Log: log}
	s.samples = fleetv1connect.NewDeliveryServiceClient(rpc.Client(s, controller.URL))
	s.roster.Store(fleet.NewRoster(nil))
	return s
}

// Apply passes a new roster on to the program. It does not wait for the program.
func (s *Supervisor) Apply(r *fleet.Roster) {
	s.roster.Store(r)
	s.requestUpdate()
}

// ApplyRegister is like Apply, for a digest of the register.
func (s *Supervisor) ApplyRegister(d *fleetv1.RegisterDigest) {
	s.registerDigest.Store(d)
	s.requestUpdate()
}

func (s *Supervisor) requestUpdate() {
	select {
	case s.updateNeeded <- struct{}{}:
	default:
	}
}

// Deliver gives the program a batch of samples.
func (s *Supervisor) Deliver(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	if state, _ := s.currentState(); state.receipts != nil {
		return state.receipts.deliverBatch(ctx, s.samples, batch)
	}
	return s.samples.Deliver(ctx, batch)
}

// Problems returns the problems of the program and of the evaluators, each as a sentence.
func (s *Supervisor) Problems() []string {
	state, _ := s.currentState()
	return state.problems
}

// programState is the state of the program. The zero value means that the program is starting.
type programState struct {
	transport http.RoundTripper
	// roster is the roster that the program has. Both roster and transport are nil while the
	// program does not answer.
	roster   *fleet.Roster
	receipts *receiptCache
	problems []string
	// err says why the program is not running.
	err error
}

// currentState returns the state, and a channel that is closed at the next change.
func (s *Supervisor) currentState() (programState, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state, s.changed
}

func (s *Supervisor) setState(state programState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.state = state
	s.changed = make(chan struct{})
}

// Run runs the program and keeps its roster up to date, until ctx ends or the program fails.
func (s *Supervisor) Run(ctx context.Context) error {
	// While the program is missing, Do fails at once, so that requests go to another controller.
	for missing := s.program.Image.Missing(); missing != nil; missing = s.program.Image.Fetch(ctx) {
		s.setState(programState{err: missing})
		if !retry.Pause(ctx, fetchInterval) {
			return nil
		}
	}

	s.setState(programState{})
	err := s.program.Run(ctx, s.keepUpdated)
	s.setState(programState{err: err})
	return err
}

// keepUpdated sends the roster and the computed alerts to one run of the program, until ctx ends.
func (s *Supervisor) keepUpdated(ctx context.Context, transport http.RoundTripper) error {
	var running sync.WaitGroup
	defer running.Wait()

	var loops []*evaluatorLoop
	startEvaluators := sync.OnceFunc(func() {
		for _, evaluator := range s.evaluators {
			loop := &evaluatorLoop{Evaluator: evaluator, transport: transport}
			loops = append(loops, loop)
			running.Go(func() { loop.run(ctx) })
		}
	})

	runReceipts := &receiptCache{latest: map[receiptKey]receipt{}}
	for sender := newRosterSender(transport); ; {
		roster := s.roster.Load()
		wait := pollInterval
		if problems, err := sender.sendRoster(ctx, roster, s.registerDigest.Load()); err == nil {
			if len(roster.GetMachines()) > 0 { // an empty roster would end every alert
				startEvaluators()
			}
			for _, loop := range loops {
				if problem := loop.problem.Load(); problem != nil {
					problems = append(problems, *problem)
				}
			}
			s.setState(programState{transport: transport, roster: roster, receipts: runReceipts, problems: problems})
		} else { // the program may be reading a long log
			s.setState(programState{receipts: runReceipts, problems: []string{"the telemetry program does not answer, so this controller raises no alerts"}})
			wait = time.Second
		}

		select {
		case <-ctx.Done():
			return nil
		case <-s.updateNeeded:
		case <-time.After(wait):
		}
	}
}

// Do sends a request to the program. It first waits, up to readyTimeout, until the program has the
// current roster.
func (s *Supervisor) Do(r *http.Request) (*http.Response, error) {
	unavailable := func(format string, args ...any) error {
		return fault.New(fault.Unavailable, format, args...).Because(controller.NotReady).Says(fault.ControllerNotReady)
	}

	timeout := time.NewTimer(readyTimeout)
	defer timeout.Stop()
	for wanted := s.roster.Load(); ; {
		state, changed := s.currentState()
		switch {
		case state.err != nil:
			return nil, unavailable("the controller keeps no history: %w", state.err)
		// The program has the roster that was current when the request arrived, or the newest one.
		case state.roster == wanted, state.roster == s.roster.Load():
			res, err := controller.Attempt(state.transport, r)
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
		case <-timeout.C:
			return nil, unavailable("the controller is still loading its history, or its disk cannot be written to")
		}
	}
}
