package mqtt

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/internal/retry"
	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/dialect"
)

// maxFiltersPerRequest bounds the filters in one SUBSCRIBE packet, since some brokers accept no
// more.
const maxFiltersPerRequest = 8

// maxConcurrentRequests bounds the subscriptions or questions that wait for the broker's answer.
const maxConcurrentRequests = 16

// errSubscription means that the broker has refused a subscription without which the source would
// be useless.
var errSubscription = errors.New("subscription refused")

// Listen implements kind.Listener. It connects to the broker, and reconnects until ctx ends.
func (b *broker) Listen(ctx context.Context) {
	backoff := retry.Backoff{First: 250 * time.Millisecond, Max: 5 * time.Second}
	for {
		began := time.Now()
		err := b.runConnection(ctx)
		b.setConnection(nil, b.explainError(err))

		if time.Since(began) > time.Minute {
			backoff.Reset()
		}
		// Wait longer after a refusal, since brokers ban clients that keep trying.
		if errors.Is(err, client.ErrLogin) || errors.Is(err, errSubscription) {
			retry.Pause(ctx, 10*time.Second)
		}
		if !backoff.Wait(ctx) {
			return
		}
	}
}

// setConnection records the connection c, or the reason why there is none. If the connection has
// changed, it asks the scheduler to poll the source, and wakes the waiting orders.
func (b *broker) setConnection(c *client.Client, connErr error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	select {
	case <-b.firstAttemptDone:
		if c != b.client {
			b.source.Devices.PollAgain()
		}
	default:
		close(b.firstAttemptDone)
	}
	if c != b.client {
		b.hub.WakeAll()
	}

	b.client = c
	b.connErr = connErr
	b.hub.SetListening(c != nil)
}

// explainError returns an error that says in plain words why a connection has failed or ended.
func (b *broker) explainError(err error) error {
	if errors.Is(err, net.ErrClosed) { // the client closes the connection after a failed write
		err = io.EOF
	}
	if id := b.login.ClientID; errors.Is(err, io.EOF) && id != "" && !strings.Contains(id, client.RandomPlaceholder) {
		return fmt.Errorf("%w; if another connection has the same client ID, put %s into --client-id", b.source.Explain(err), client.RandomPlaceholder)
	}
	return b.source.Explain(err)
}

// runConnection connects, and serves that connection until it ends.
func (b *broker) runConnection(ctx context.Context) error {
	c, err := b.connect(ctx)
	if err != nil {
		return err
	}

	b.startDialects()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return c.Run(ctx, b) })
	g.Go(func() error { return b.runRounds(ctx, c) })
	// Once a second, mark the sensors that have fallen silent and expire old values.
	g.Go(func() error {
		for retry.Pause(ctx, time.Second) {
			b.mu.Lock()
			b.hub.Sweep()
			b.mu.Unlock()
		}
		return nil
	})
	return g.Wait()
}

// connect connects with MQTT 5, and falls back to 3.1.1 unless the source sets a version. An older
// broker may refuse version 5, hang up or not answer at all.
func (b *broker) connect(ctx context.Context) (*client.Client, error) {
	forcedVersion := b.source.Option("mqtt-version")
	if forcedVersion != "3.1.1" {
		c, reached, err := b.connectWithVersion(ctx, client.Version5)
		// Version 3.1.1 is tried next only if the broker was reached, the source sets no version,
		// and the failure was not a refused login.
		if err == nil || !reached || forcedVersion != "" || errors.Is(err, client.ErrLogin) {
			return c, err
		}
	}
	c, _, err := b.connectWithVersion(ctx, client.Version311)
	return c, err
}

// connectWithVersion connects and logs in with one version of MQTT. reached is true if TCP and TLS
// have worked, so that another version is worth trying.
func (b *broker) connectWithVersion(ctx context.Context, version byte) (_ *client.Client, reached bool, _ error) {
	timeout, _ := time.ParseDuration(b.source.Option("timeout")) // source.Check has validated it
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(timeout, 10*time.Second))
	defer cancel()
	conn, err := b.source.Dialer.DialContext(ctx, "tcp", b.source.Target.Address())
	if err != nil {
		return nil, false, err
	}

	var certificateRequested bool
	if b.tls != nil {
		config := b.tls.Clone()
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			certificateRequested = true
			return &b.certificate, nil
		}
		tlsConn := tls.Client(conn, config)
		if err := tlsConn.HandshakeContext(ctx); err != nil {
			conn.Close()
			return nil, false, explainCertificateRequest(err, certificateRequested)
		}
		conn = tlsConn
	}

	login := b.login
	login.Version = version
	c, err := client.Connect(ctx, conn, login)
	if err != nil {
		conn.Close()
	}
	return c, true, explainCertificateRequest(err, certificateRequested)
}

// explainCertificateRequest returns a clearer error in place of err if the broker has hung up after
// asking for a client certificate. Under TLS 1.3 a broker hangs up only after the handshake, and
// its TLS alert can get lost.
func explainCertificateRequest(err error, certificateRequested bool) error {
	var opErr *net.OpError
	brokenOff := errors.As(err, &opErr) && !opErr.Timeout()
	if certificateRequested && (errors.Is(err, io.EOF) || brokenOff) {
		return errors.New("login refused: the broker wants a client certificate that it trusts; give one with --certificate, and its key as the secret")
	}
	return err
}

// startDialects lets the dialects queue the subscriptions that they need on a new connection. The
// sensor table already counts as listening from here on, since the first messages arrive before the
// last subscription is confirmed.
func (b *broker) startDialects() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hub.Reset()
	b.hub.SetListening(true)
	b.refusedFilters = dialect.MessageCount{}

	for _, d := range b.discoveryDialects {
		d.Start()
	}
	b.flat.Start()
}

// runRounds sends the subscriptions and questions that the dialects queue, one round at a time,
// until the connection ends. A question is a message that asks a device for its description or
// status. Once per recheckInterval, runRounds also subscribes again to the filters whose retained
// messages were incomplete.
func (b *broker) runRounds(ctx context.Context, c *client.Client) error {
	recheck := time.NewTicker(recheckInterval)
	defer recheck.Stop()

	var recheckFilters []string
	for isFirstRound := true; ; isFirstRound = false {
		b.mu.Lock()
		filters, questions := b.hub.TakePending()
		b.mu.Unlock()
		err := b.runRound(ctx, c, append(filters, recheckFilters...), questions, isFirstRound)
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errSubscription) {
			return err
		} else if err != nil {
			return nil // Client.Run returns why the connection has ended
		}

		select {
		case <-b.hub.WorkPending:
			recheckFilters = nil
		case <-recheck.C:
			b.mu.Lock()
			recheckFilters = slices.Clone(b.incompleteFilters)
			b.mu.Unlock()
		case <-ctx.Done():
			return nil
		}
	}
}

// runRound subscribes to filters, publishes questions, and recovers the retained messages that the
// broker has dropped. The source is online once the first round has subscribed.
func (b *broker) runRound(ctx context.Context, c *client.Client, filters []string, questions []dialect.Publication, isFirstRound bool) error {
	b.beginBurst()
	defer b.endBurst()

	refused, err := subscribeAll(ctx, c, filters)
	if err != nil {
		return err
	}
	if err := b.recordRefused(refused, isFirstRound && len(refused) == len(filters)); err != nil {
		return err
	}
	if isFirstRound {
		b.setConnection(c, nil)
	}

	// Only a filter with a wildcard can bring enough retained messages for some to be dropped.
	if !slices.ContainsFunc(filters, func(filter string) bool { return strings.Contains(filter, "+") }) {
		b.publishQuestions(ctx, c, questions)
		return nil
	}

	if err := c.Flush(ctx); err != nil {
		return err
	}
	b.publishQuestions(ctx, c, questions)
	return b.recoverRetained(ctx, c, filters, b.burstSoFar())
}

// subscribeAll subscribes to filters, and returns the filters that the broker refuses. Up to 100
// filters are subscribed to in order, so that descriptions arrive before states. With more filters,
// the requests run in parallel, since waiting for each answer would take too long.
func subscribeAll(ctx context.Context, c *client.Client, filters []string) (refused []string, _ error) {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(1)
	if len(filters) > 100 {
		g.SetLimit(maxConcurrentRequests)
	}

	chunks := slices.Collect(slices.Chunk(filters, maxFiltersPerRequest))
	for i := range chunks {
		g.Go(func() (err error) {
			// Each chunk is replaced by those of its filters that the broker refuses.
			chunks[i], err = c.Subscribe(ctx, chunks[i])
			return err
		})
	}
	err := g.Wait()
	return slices.Concat(chunks...), err
}

func (b *broker) publishQuestions(ctx context.Context, c *client.Client, questions []dialect.Publication) {
	var g errgroup.Group
	g.SetLimit(maxConcurrentRequests)
	for _, q := range questions {
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			if err := c.Publish(ctx, q.Topic, q.Payload, false); errors.Is(err, client.ErrRefused) {
				b.mu.Lock()
				defer b.mu.Unlock()
				b.hub.Ignore("the user may not publish, though it only asks Shelly devices to describe themselves", q.Topic)
			}
			return nil
		})
	}
	_ = g.Wait() // a question that fails is not repeated here
}

// recordRefused records the filters that the broker has refused. It returns an error if the broker
// has refused all filters, or one that the option --topic gives.
func (b *broker) recordRefused(refused []string, allRefused bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, filter := range refused {
		if allRefused || slices.Contains(b.flat.Patterns, filter) {
			return fmt.Errorf("%w: the broker does not let this user read %.80q; allow that in its access rules", errSubscription, filter)
		}
		b.hub.RecordRefused(filter)
		b.refusedFilters = dialect.MessageCount{Count: b.refusedFilters.Count + 1, LastTopic: filter}
	}
	return nil
}
