package notify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"warren/programs/telemetry/internal/outbound"
)

// failure is why a delivery failed, in words that anybody may read.
type failure struct {
	reason string
	// wait is the pause that the server asked for.
	wait time.Duration
	// permanent is set where a mail server has rejected a recipient with a 5xx code.
	permanent bool
}

func (f *failure) Error() string { return f.reason }

// failureOf is what an error says about the next attempt. err must not be nil.
func failureOf(err error) failure {
	out := failure{reason: err.Error()}
	if f, ok := errors.AsType[*failure](err); ok {
		out.wait = f.wait
		out.permanent = f.permanent
	} else {
		out.wait = outbound.PauseIn(err)
	}
	return out
}

// explained adds to an error, if there is one, the reason and the pause that the
// body of the answer gave.
func explained(err error, reason string, wait time.Duration) error {
	if err == nil {
		return nil
	}
	f := failureOf(err)
	f.wait = max(f.wait, wait)
	if reason != "" {
		f.reason += ": " + reason
	}
	return &f
}

// partial is a delivery that some recipients got. It holds the errors of the others.
type partial map[string]error

func (p partial) Error() string { return "delivered to some recipients only: " + p.reasons() }

func (p partial) reasons() string {
	const named = 3
	var out []string
	for i, recipient := range slices.Sorted(maps.Keys(p)) {
		if i == named {
			out = append(out, fmt.Sprintf("and %d more", len(p)-i))
			break
		}
		out = append(out, p[recipient].Error())
	}
	return strings.Join(out, "; ")
}

// outOf is the result of a delivery to so many recipients, of which these failed.
func (p partial) outOf(recipients int) error {
	switch {
	case len(p) == 0:
		return nil
	case len(p) < recipients:
		return p
	}
	all := &failure{reason: p.reasons(), permanent: true}
	for _, err := range p {
		f := failureOf(err)
		all.wait = max(all.wait, f.wait)
		all.permanent = all.permanent && f.permanent
	}
	return all
}

// delivered reports whether anybody got the message.
func delivered(err error) bool { return err == nil || errors.As(err, new(partial)) }

// scrub turns the error of a delivery into one that anybody may read.
func scrub(err error, secrets ...string) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New("timed out waiting for an answer")
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	var pairs []string
	for _, s := range slices.SortedFunc(slices.Values(secrets), func(a, b string) int { return len(b) - len(a) }) {
		if s != "" {
			pairs = append(pairs, s, hidden, url.QueryEscape(s), hidden)
		}
	}
	f := failureOf(err)
	f.reason = oneLine(strings.NewReplacer(pairs...).Replace(f.reason), 300)
	return &f
}
