package sessiontest

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/waittest"
	"warren/session"
)

// Factory describes a session kind to the conformance suite. A kind is the device's server for one
// type of session, such as a shell, and the suite plays the technician: on an in-memory stream, and
// through a real broker, which authorises and connects sessions. The requests need no ID.
type Factory struct {
	// Kind creates the kind under test.
	Kind func() session.Kind
	// Request asks for a session that ends by itself when Exchange has run.
	Request session.Request
	// Exchange plays the technician for one whole session, and returns an error if the kind
	// misbehaves.
	Exchange func(ctx context.Context, s session.Stream) error
	// Lasting asks for a session that goes on until it is ended.
	Lasting session.Request
	// Flood asks for a session that sends endlessly. If it is nil, the test that needs it is
	// skipped.
	Flood *session.Request
	// Senseless lists invalid payloads, which the kind must refuse.
	Senseless [][]byte
	// TCP makes the sessions between nodes use TCP.
	TCP bool
}

// Run checks that a kind keeps the contract of session.Kind.
func Run(t *testing.T, f Factory) {
	t.Run("whole session in memory", f.testInMemory)
	t.Run("whole sessions over broker", f.testOverBroker)
	t.Run("senseless request", f.testInvalidRequests)
	t.Run("garbage from the technician", f.testGarbage)
	t.Run("technician leaves", func(t *testing.T) {
		f.testEnd(t, nil, func(s session.Stream, _, _ func()) { s.Close() })
	})
	t.Run("technician vanishes", func(t *testing.T) {
		f.testEnd(t, session.ErrLost, func(_ session.Stream, cut, _ func()) { cut() })
	})
	t.Run("device stops", func(t *testing.T) {
		f.testEnd(t, errStopped, func(_ session.Stream, _, stop func()) { stop() })
	})
	t.Run("technician never reads", f.testNeverReads)
	t.Run("revoked over broker", f.testRevoked)
}

var errStopped = errors.New("the test stops the device")

// runningSession is a call of the kind's Serve on an in-memory stream.
type runningSession struct {
	technician session.Stream
	cut        func() // loses the connection
	stop       func() // cancels Serve's context
	result     chan error
}

func (f Factory) startSession(t *testing.T, r session.Request) runningSession {
	t.Helper()
	NoLeaks(t)

	technician, device, cut := Pipe()
	ctx, cancel := context.WithCancelCause(context.Background())
	s := runningSession{technician, cut, func() { cancel(errStopped) }, make(chan error, 1)}
	r.ID = session.NewID()

	go func() {
		err := f.Kind().Serve(ctx, sizeCheckedStream{device, t}, r)
		device.Close()
		s.result <- err
	}()

	t.Cleanup(func() {
		s.stop()
		cut()
	})
	return s
}

// waitForResult returns the error of Serve.
func (s runningSession) waitForResult(t *testing.T) error {
	t.Helper()
	return waittest.Next(t, "Serve to return", s.result)
}

func (f Factory) testInMemory(t *testing.T) {
	s := f.startSession(t, f.Request)
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Patience)
	defer cancel()

	if err := f.Exchange(ctx, s.technician); err != nil {
		t.Fatalf("exchange: %v", err)
	}

	s.technician.Close()
	if err := s.waitForResult(t); err != nil {
		t.Errorf("Serve gave %v after a session in order", err)
	}
}

func (f Factory) testOverBroker(t *testing.T) {
	NoLeaks(t)
	p := NewPair(t, f.Kind())
	p.TCP = f.TCP

	results := make(chan error)
	for range 3 {
		go func() { results <- f.dialAndExchange(t.Context(), p) }()
	}
	for range 3 {
		if err := <-results; err != nil {
			t.Errorf("exchange: %v", err)
		}
	}
}

func (f Factory) dialAndExchange(ctx context.Context, p *Pair) error {
	ctx, cancel := context.WithTimeout(ctx, waittest.Patience)
	defer cancel()

	c, err := p.Dial(ctx, f.Request.Verb, f.Request.OSUser, f.Request.Payload)
	if err != nil {
		return err
	}
	defer c.Close()
	return f.Exchange(ctx, c.Stream())
}

func (f Factory) testInvalidRequests(t *testing.T) {
	if len(f.Senseless) == 0 {
		t.Fatal("the factory names no senseless payload")
	}

	for _, payload := range f.Senseless {
		r := f.Request
		r.Payload = payload
		if err := f.startSession(t, r).waitForResult(t); !errors.Is(err, session.ErrInvalid) {
			t.Errorf("payload %.40q gave %v, want session.ErrInvalid", payload, err)
		}
		if a, ok := f.Kind().(session.Admitter); ok {
			if err := a.Admit(r); !errors.Is(err, session.ErrInvalid) {
				t.Errorf("payload %.40q was admitted: %v", payload, err)
			}
		}
	}
}

func (f Factory) testGarbage(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 1))
		s := f.startSession(t, f.Lasting)
		go drainStream(s.technician)

		for range 1 + random.IntN(20) {
			message := make([]byte, 1+random.IntN(1+random.IntN(session.MaxMessage)))
			for i := range message {
				message[i] = byte(random.Uint32())
			}
			message[0] = byte(random.IntN(12)) // likely to be a valid message type

			ctx, cancel := context.WithTimeout(t.Context(), waittest.Patience)
			err := s.technician.Send(ctx, message)
			cancel()
			if err != nil {
				break // the kind may end the session
			}
		}

		s.technician.Close()
		_ = s.waitForResult(t) // any result will do, as long as Serve returns
	}
}

// testEnd calls end on a running session, and checks that Serve returns want.
func (f Factory) testEnd(t *testing.T, want error, end func(technician session.Stream, cut, stop func())) {
	s := f.startSession(t, f.Lasting)
	go drainStream(s.technician)
	select {
	case err := <-s.result:
		t.Fatalf("a lasting session ended by itself: %v", err)
	case <-time.After(200 * time.Millisecond):
	}

	end(s.technician, s.cut, s.stop)
	err := s.waitForResult(t)
	wrongError := want != nil && !errors.Is(err, want)
	unexpectedError := want == nil && err != nil && !errors.Is(err, io.EOF)
	if wrongError || unexpectedError {
		t.Errorf("Serve gave %v, want %v", err, want)
	}
}

// testNeverReads checks that a session that nobody reads takes little memory.
func (f Factory) testNeverReads(t *testing.T) {
	if f.Flood == nil {
		t.Skip("the kind sends nothing by itself")
	}

	const maxGrowth = 16 << 20
	before := heapInUse()
	s := f.startSession(t, *f.Flood)
	for range 10 {
		time.Sleep(50 * time.Millisecond)
		if current := heapInUse(); current > before+maxGrowth {
			t.Fatalf("the heap grew by %d bytes while nobody read", current-before)
		}
	}

	s.stop()
	if err := s.waitForResult(t); !errors.Is(err, errStopped) {
		t.Errorf("Serve gave %v, want the reason of the stop", err)
	}
}

// gracefulCloseTimeout is how long a broker waits during an orderly end if the other side has
// stopped reading. A revocation must be quicker.
const gracefulCloseTimeout = 5 * time.Second

// testRevoked checks that a session that is no longer granted is over soon, on both
// sides, whatever its kind still has to do.
func (f Factory) testRevoked(t *testing.T) {
	NoLeaks(t)
	// Soon repeats the measurement a few times, in case the machine is busy.
	waittest.FasterThan(t, gracefulCloseTimeout, func() time.Duration { return f.timeRevocation(t) })
}

// timeRevocation returns how long a session continues after its grant is removed.
func (f Factory) timeRevocation(t *testing.T) time.Duration {
	t.Helper()
	p := NewPair(t, f.Kind())
	p.TCP = f.TCP
	c, err := p.Dial(t.Context(), f.Lasting.Verb, f.Lasting.OSUser, f.Lasting.Payload)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	waittest.Until(t, "the device is connected", func() bool { return p.Broker.Sessions()[0].Connected })

	start := time.Now()
	plan := p.Plan()
	plan.Grants = nil
	p.Broker.Apply(plan)

	for err == nil {
		_, err = c.Stream().Receive(t.Context())
	}
	var end *session.EndError
	if !errors.As(err, &end) || end.Reason != session.ReasonRevoked {
		t.Errorf("the technician is told %v, want %q", err, session.ReasonRevoked)
	}

	waittest.Until(t, "the device has no session", func() bool { return len(p.Broker.Sessions()) == 0 })
	return time.Since(start)
}

// sizeCheckedStream fails the test if a kind sends an empty or oversized message.
type sizeCheckedStream struct {
	session.Stream
	t *testing.T
}

func (s sizeCheckedStream) Send(ctx context.Context, message []byte) error {
	if n := len(message); n == 0 || n > session.MaxMessage {
		s.t.Errorf("the kind sends a message of %d bytes", n)
	}
	return s.Stream.Send(ctx, message)
}

func drainStream(s session.Stream) {
	for {
		if _, err := s.Receive(context.Background()); err != nil {
			return
		}
	}
}

// NoLeaks fails the test if goroutines are left at its end. Call it first.
func NoLeaks(t testing.TB) {
	before, _ := countGoroutines()
	t.Cleanup(func() {
		current, stacks := countGoroutines()
		for deadline := time.Now().Add(waittest.Patience); current > before && time.Now().Before(deadline); current, stacks = countGoroutines() {
			time.Sleep(20 * time.Millisecond)
		}
		if current > before {
			t.Errorf("%d goroutines were left\n%s", current-before, stacks)
		}
	})
}

// countGoroutines does not count the goroutine of package signal, which never ends. A session
// starts that goroutine if the process has inherited an ignored signal, as under nohup.
func countGoroutines() (n int, stacks string) {
	buffer := make([]byte, 1<<20)
	stacks = string(buffer[:runtime.Stack(buffer, true)])
	return runtime.NumGoroutine() - strings.Count(stacks, "os/signal.loop("), stacks
}

func heapInUse() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
