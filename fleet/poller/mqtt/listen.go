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

	"warren/fleet/poller/mqtt/client"
	"warren/fleet/poller/mqtt/dialect"
	"warren/internal/retry"
)

// filtersAtOnce is how many filters one request has. Some brokers take no more.
const filtersAtOnce = 8

// requestsAtOnce bounds the subscriptions or questions that wait for the broker.
const requestsAtOnce = 16

// errSubscription is wrapped where the source would hear nothing of what it is meant for.
var errSubscription = errors.New("subscription refused")

func (b *broker) Listen(ctx context.Context) {
	pause := retry.Backoff{First: 250 * time.Millisecond, Max: 5 * time.Second}
	for {
		began := time.Now()
		err := b.session(ctx)
		b.connected(nil, b.explain(err))
		if time.Since(began) > time.Minute {
			pause.Reset()
		}
		if errors.Is(err, client.ErrLogin) || errors.Is(err, errSubscription) { // brokers ban those who insist
			retry.Pause(ctx, 10*time.Second)
		}
		if !pause.Wait(ctx) {
			return
		}
	}
}

// connected notes the connection, or why there is none.
func (b *broker) connected(c *client.Client, failure error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case <-b.tried:
		if c != b.client {
			b.source.Devices.PollAgain()
		}
	default:
		close(b.tried)
	}
	if c != b.client {
		b.hub.WakeAll()
	}
	b.client, b.failure = c, failure
	b.hub.Listening(c != nil)
}

func (b *broker) explain(err error) error {
	if errors.Is(err, net.ErrClosed) { // after a write has failed
		err = io.EOF
	}
	if id := b.login.ClientID; errors.Is(err, io.EOF) && id != "" && !strings.Contains(id, client.Random) {
		return fmt.Errorf("%w; if another connection has the same client ID, put %s into --client-id", b.source.Explain(err), client.Random)
	}
	return b.source.Explain(err)
}

// session lasts as long as one connection.
func (b *broker) session(ctx context.Context) error {
	c, err := b.connect(ctx)
	if err != nil {
		return err
	}
	b.start()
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

func (b *broker) connectAs(ctx context.Context, version byte) (_ *client.Client, reached bool, _ error) {
	chosen, _ := time.ParseDuration(b.source.Option("timeout")) // source.Check has seen it
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(chosen, 10*time.Second))
	defer cancel()
	conn, err := b.source.Dialer.DialContext(ctx, "tcp", b.source.Target.Address())
	if err != nil {
		return nil, false, err
	}
	var asked bool
	if b.tls != nil {
		config := b.tls.Clone()
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			asked = true
			return &b.certificate, nil
		}
		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			conn.Close()
			return nil, false, orCertificate(err, asked)
		}
		conn = secure
	}
	login := b.login
	login.Version = version
	c, err := client.Connect(ctx, conn, login)
	if err != nil {
		conn.Close()
	}
	return c, true, orCertificate(err, asked)
}

// orCertificate explains why a broker that has asked for a certificate hangs up. Under TLS 1.3
// it does so after the handshake, and its alert can get lost.
func orCertificate(err error, asked bool) error {
	var network *net.OpError
	if asked && (errors.Is(err, io.EOF) || errors.As(err, &network) && !network.Timeout()) {
		return errors.New("login refused: the broker wants a client certificate that it trusts; give one with --certificate, and its key as the secret")
	}
	return err
}

// start has the dialects say what they need of a new connection. Sensors are judged from now on,
// since the first messages come before the last subscription is confirmed.
func (b *broker) start() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hub.Reset()
	b.hub.Listening(true)
	b.refused = dialect.Tally{}
	for _, d := range b.discovering {
		d.Start()
	}
	b.flat.Start()
}

// serve makes the subscriptions and asks the questions that the dialects need, as they come.
func (b *broker) serve(ctx context.Context, c *client.Client) error {
	recheck := time.NewTicker(recheckEvery)
	defer recheck.Stop()
	var again []string
	for first := true; ; first = false {
		b.mu.Lock()
		filters, questions := b.hub.Take()
		b.mu.Unlock()
		err := b.serveRound(ctx, c, append(filters, again...), questions, first)
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errSubscription) {
			return err
		} else if err != nil {
			return nil // the client's Run says why the connection has ended
		}
		select {
		case <-b.hub.Work:
			again = nil
		case <-recheck.C:
			b.mu.Lock()
			again = slices.Clone(b.dropped)
			b.mu.Unlock()
		case <-ctx.Done():
			return nil
		}
	}
}

func (b *broker) serveRound(ctx context.Context, c *client.Client, filters []string, questions []dialect.Publication, first bool) error {
	b.beginBurst()
	defer b.endBurst()
	refused, err := subscribe(ctx, c, filters)
	if err != nil {
		return err
	}
	if err := b.noteRefused(refused, first && len(refused) == len(filters)); err != nil {
		return err
	}
	if first {
		b.connected(c, nil)
	}
	if !slices.ContainsFunc(filters, func(filter string) bool { return strings.Contains(filter, "+") }) {
		b.ask(ctx, c, questions)
		return nil
	}
	if err := c.Flush(ctx); err != nil {
		return err
	}
	b.ask(ctx, c, questions)
	return b.recoverRetained(ctx, c, filters, b.burstSoFar())
}

// subscribe keeps the order of a few filters, so that descriptions come before states. Thousands
// cannot each wait for the answer to the one before.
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

func (b *broker) ask(ctx context.Context, c *client.Client, questions []dialect.Publication) {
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

// noteRefused is an error if all filters are refused, or one that the source itself names.
func (b *broker) noteRefused(refused []string, all bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, filter := range refused {
		if all || slices.Contains(b.flat.Patterns, filter) {
			return fmt.Errorf("%w: the broker does not let this user read %.80q; allow that in its access rules", errSubscription, filter)
		}
		b.hub.Refused(filter)
		b.refused = dialect.Tally{Count: b.refused.Count + 1, Topic: filter}
	}
	return nil
}
