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

// filtersAtOnce is how many filters one request has. Some brokers take no more.
const filtersAtOnce = 8

// requestsAtOnce bounds the subscriptions or questions that wait for the broker.
const requestsAtOnce = 16

// errSubscription is wrapped if the broker refuses a subscription without which the source would be
// useless.
var errSubscription = errors.New("subscription refused")

// Listen implements kind.Listener.
func (b *broker) Listen(ctx context.Context) {
	backoff := retry.Backoff{First: 250 * time.Millisecond, Max: 5 * time.Second}
	for {
		began := time.Now()
		err := b.runConnection(ctx)
		b.setConnection(nil, b.explain(err))
		if time.Since(began) > time.Minute {
			backoff.Reset()
		}
		if errors.Is(err, client.ErrLogin) || errors.Is(err, errSubscription) { // brokers ban clients that keep trying
			retry.Pause(ctx, 10*time.Second)
		}
		if !backoff.Wait(ctx) {
			return
		}
	}
}

// setConnection records the connection, or why there is none. After a change it has the source
// polled and wakes the waiting orders.
func (b *broker) setConnection(c *client.Client, failure error) {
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
	b.failure = failure
	b.hub.SetListening(c != nil)
}

// explain says in plain words why a connection has failed or ended.
func (b *broker) explain(err error) error {
	if errors.Is(err, net.ErrClosed) { // after a write has failed
		err = io.EOF
	}
	if id := b.login.ClientID; errors.Is(err, io.EOF) && id != "" && !strings.Contains(id, client.Random) {
		return fmt.Errorf("%w; if another connection has the same client ID, put %s into --client-id", b.source.Explain(err), client.Random)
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
	g.Go(func() error { return b.serve(ctx, c) })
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

// connect tries version 5 first. An older broker refuses that, hangs up or says nothing.
func (b *broker) connect(ctx context.Context) (*client.Client, error) {
	forced := b.source.Option("mqtt-version")
	if forced != "3.1.1" {
		c, reached, err := b.connectAs(ctx, client.Version5)
		if err == nil || !reached || forced != "" || errors.Is(err, client.ErrLogin) {
			return c, err
		}
	}
	c, _, err := b.connectAs(ctx, client.Version311)
	return c, err
}

// connectAs connects and logs in with one version of MQTT. reached means that TCP and TLS have
// worked, so that another version may.
func (b *broker) connectAs(ctx context.Context, version byte) (_ *client.Client, reached bool, _ error) {
	chosen, _ := time.ParseDuration(b.source.Option("timeout")) // source.Check has validated it
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(chosen, 10*time.Second))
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
		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			conn.Close()
			return nil, false, explainCertificateRequest(err, certificateRequested)
		}
		conn = secure
	}
	login := b.login
	login.Version = version
	c, err := client.Connect(ctx, conn, login)
	if err != nil {
		conn.Close()
	}
	return c, true, explainCertificateRequest(err, certificateRequested)
}

// explainCertificateRequest replaces the error of a broker that hangs up after it has asked for a
// client certificate. Under TLS 1.3 it does so after the handshake, and its alert can get lost.
func explainCertificateRequest(err error, certificateRequested bool) error {
	var network *net.OpError
	brokenOff := errors.As(err, &network) && !network.Timeout()
	if certificateRequested && (errors.Is(err, io.EOF) || brokenOff) {
		return errors.New("login refused: the broker wants a client certificate that it trusts; give one with --certificate, and its key as the secret")
	}
	return err
}

// startDialects has the dialects say which subscriptions they need on a new connection. The table
// counts as listening from now on, since the first messages come before the last subscription is
// confirmed.
func (b *broker) startDialects() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hub.Reset()
	b.hub.SetListening(true)
	b.refused = dialect.Tally{}
	for _, d := range b.discovering {
		d.Start()
	}
	b.flat.Start()
}

// serve makes the subscriptions and publishes the questions that the dialects ask for, in rounds,
// until the connection ends.
func (b *broker) serve(ctx context.Context, c *client.Client) error {
	recheck := time.NewTicker(recheckEvery)
	defer recheck.Stop()
	var recheckFilters []string
	for first := true; ; first = false {
		b.mu.Lock()
		filters, questions := b.hub.Take()
		b.mu.Unlock()
		err := b.serveRound(ctx, c, append(filters, recheckFilters...), questions, first)
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errSubscription) {
			return err
		} else if err != nil {
			return nil // the client's Run says why the connection has ended
		}
		select {
		case <-b.hub.Work:
			recheckFilters = nil
		case <-recheck.C:
			b.mu.Lock()
			recheckFilters = slices.Clone(b.dropped)
			b.mu.Unlock()
		case <-ctx.Done():
			return nil
		}
	}
}

// serveRound subscribes to filters, publishes questions, and recovers retained messages that the
// broker has dropped. The source is online once the first round has subscribed.
func (b *broker) serveRound(ctx context.Context, c *client.Client, filters []string, questions []dialect.Publication, first bool) error {
	b.beginBurst()
	defer b.endBurst()
	refused, err := subscribe(ctx, c, filters)
	if err != nil {
		return err
	}
	if err := b.recordRefused(refused, first && len(refused) == len(filters)); err != nil {
		return err
	}
	if first {
		b.setConnection(c, nil)
	}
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

// subscribe returns the filters that the broker refuses. It subscribes to a few filters in order,
// so that descriptions come before states. Over a hundred go in parallel, since each cannot wait
// for the answer to the one before.
func subscribe(ctx context.Context, c *client.Client, filters []string) (refused []string, _ error) {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(1)
	if len(filters) > 100 {
		g.SetLimit(requestsAtOnce)
	}
	chunks := slices.Collect(slices.Chunk(filters, filtersAtOnce))
	for i := range chunks {
		g.Go(func() (err error) {
			chunks[i], err = c.Subscribe(ctx, chunks[i])
			return err
		})
	}
	err := g.Wait()
	return slices.Concat(chunks...), err
}

func (b *broker) publishQuestions(ctx context.Context, c *client.Client, questions []dialect.Publication) {
	var g errgroup.Group
	g.SetLimit(requestsAtOnce)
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
	_ = g.Wait() // a question may go unanswered
}

// recordRefused records the filters that the broker has refused. It returns an error if it has
// refused all of them, or one that the source's options name.
func (b *broker) recordRefused(refused []string, allRefused bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, filter := range refused {
		if allRefused || slices.Contains(b.flat.Patterns, filter) {
			return fmt.Errorf("%w: the broker does not let this user read %.80q; allow that in its access rules", errSubscription, filter)
		}
		b.hub.Refused(filter)
		b.refused = dialect.Tally{Count: b.refused.Count + 1, Topic: filter}
	}
	return nil
}
