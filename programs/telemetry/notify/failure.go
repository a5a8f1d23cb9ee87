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

// failure is the error of a failed delivery. Its text may be shown to anybody.
type failure struct {
	reason string
	// retryAfter is the pause that the server asked for.
	retryAfter time.Duration
	// permanent is true if a mail server has rejected a recipient with a 5xx code.
	permanent bool
}

func (f *failure) Error() string { return f.reason }

// failureOf converts err to a failure, keeping any request to pause and the permanent flag. err
// must not be nil.
func failureOf(err error) failure {
	out := failure{reason: err.Error()}
	if f, ok := errors.AsType[*failure](err); ok {
		out.retryAfter = f.retryAfter
		out.permanent = f.permanent
	} else {
		out.retryAfter = outbound.PauseInError(err)
	}
	return out
}

// withServerReason adds to err the reason and the pause that the server gave in its response body.
// It returns nil if err is nil.
func withServerReason(err error, reason string, retryAfter time.Duration) error {
	if err == nil {
		return nil
	}

	f := failureOf(err)
	f.retryAfter = max(f.retryAfter, retryAfter)
	if reason != "" {
		f.reason += ": " + reason
	}
	return &f
}

// partialFailure is the error of a delivery that reached only some recipients. It maps each of the
// other recipients to their error.
type partialFailure map[string]error

func (p partialFailure) Error() string {
	return "delivered to some recipients only: " + p.joinReasons()
}

func (p partialFailure) joinReasons() string {
	const maxReasons = 3
	var out []string
	for i, recipient := range slices.Sorted(maps.Keys(p)) {
		if i == maxReasons {
			out = append(out, fmt.Sprintf("and %d more", len(p)-i))
			break
		}
		out = append(out, p[recipient].Error())
	}
	return strings.Join(out, "; ")
}

// overallError returns the result of a delivery to recipientCount recipients, of whom those in p
// failed. That is nil if none failed, p if some failed, and one combined failure if all failed.
func (p partialFailure) overallError(recipientCount int) error {
	switch {
	case len(p) == 0:
		return nil
	case len(p) < recipientCount:
		return p
	}

	combined := &failure{reason: p.joinReasons(), permanent: true}
	for _, err := range p {
		f := failureOf(err)
		combined.retryAfter = max(combined.retryAfter, f.retryAfter)
		combined.permanent = combined.permanent && f.permanent
	}
	return combined
}

// reachedAnybody reports whether a delivery that returned err reached at least one recipient.
func reachedAnybody(err error) bool { return err == nil || errors.As(err, new(partialFailure)) }

// scrubError returns an error that may be shown to anybody, without the request's URL and without
// the given secrets. It returns nil if err is nil.
func scrubError(err error, secrets ...string) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New("timed out waiting for an answer")
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}

	// Replace the longest secrets first, because one secret may contain another.
	var replacements []string
	for _, s := range slices.SortedFunc(slices.Values(secrets), func(a, b string) int { return len(b) - len(a) }) {
		if s != "" {
			replacements = append(replacements, s, hiddenSecret, url.QueryEscape(s), hiddenSecret)
		}
	}

	f := failureOf(err)
	f.reason = oneLine(strings.NewReplacer(replacements...).Replace(f.reason), 300)
	return &f
}
