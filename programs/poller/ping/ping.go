package ping

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
	"warren/programs/poller/kind"
)

const defaultTimeout = 3 * time.Second

// Kind describes the kind "ping".
func Kind() kind.Kind {
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "ping", Help: "Pings a host for round trip and loss; with a port, by TCP instead of ICMP.",
			Target: agentlessv1.TargetForm_TARGET_FORM_HOST, Example: "10.1.0.1",
			Options: []*agentlessv1.Option{
				{Name: "count", Type: kind.NumberOption, Help: "how many pings one poll sends", Default: "3", Pattern: `[1-9]|1[0-9]|20`, Form: "a number from 1 to 20"},
				kind.Timeout(),
			},
		},
		Class: "other", Timeout: defaultTimeout,
		Open: func(s kind.Source) (kind.Prober, error) { return prober{s}, nil },
	}
}

type prober struct{ kind.Source }

func (p prober) Poll(ctx context.Context, r *kind.Reading) error {
	// Choose how to ping: by TCP if the target has a port, and otherwise by ICMP if that is
	// allowed.
	ping := p.timeHandshake
	isKnocking := false
	if p.Target.Port == 0 {
		socket, err := openEchoSocket(ctx, p.Dialer)
		switch {
		case err == nil:
			defer socket.file.Close()
			stop := context.AfterFunc(ctx, func() { socket.file.Close() })
			defer stop()
			ping = socket.ping
		case errors.Is(err, errForbidden) && p.resolveOnOwnSubnet(ctx):
			ping = p.knockEchoPort
			isKnocking = true
			r.AddFinding("The poller may not send pings, so it knocks on TCP port %d.", echoPort)
		default:
			return p.Explain(err)
		}
	}

	var (
		count    = p.Number("count")
		answered int
		total    time.Duration
		firstErr error
	)
	end, _ := ctx.Deadline()
	end = cmp.Or(end, time.Now().Add(defaultTimeout))
	for remaining := count; remaining > 0; remaining-- {
		// Each ping gets an equal share of the remaining time. The next ping starts as soon as this
		// one is answered.
		roundTrip, err := ping(ctx, time.Now().Add(time.Until(end)/time.Duration(remaining)))
		if err != nil {
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		answered++
		total += roundTrip
	}

	r.Add(series.ProbeLoss, float64(count-answered)/float64(count))
	switch {
	case answered > 0:
		r.Add(series.ProbeSeconds, total.Seconds()/float64(answered))
		r.AddFinding("%d of %d pings were answered, in %.2f ms on average.", answered, count, total.Seconds()*1000/float64(answered))
		return nil
	case isKnocking:
		return fmt.Errorf("%w. The poller knocks on TCP port %d, which a firewall may drop, since %w", p.Explain(firstErr), echoPort, errForbidden)
	case p.Target.Port == 0 && (errors.Is(firstErr, os.ErrDeadlineExceeded) || errors.Is(firstErr, os.ErrClosed)):
		return fmt.Errorf("timeout: %s has answered no ping; it is switched off, or a firewall drops ICMP", p.Target.Host)
	}
	return p.Explain(firstErr)
}

// timeHandshake returns how long a TCP handshake with the target takes.
func (p prober) timeHandshake(ctx context.Context, deadline time.Time) (time.Duration, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	began := time.Now()
	conn, err := p.Dialer.DialContext(ctx, "tcp", p.Target.Address())
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	return time.Since(began), nil
}
