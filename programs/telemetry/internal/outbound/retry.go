package outbound

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// maxWait is the longest pause that a server can ask for.
const maxWait = time.Hour

// RetryAfter is the pause that an answer's Retry-After header asks for (RFC 9110,
// section 10.2.3), or zero. A date is read against the server's own clock.
func RetryAfter(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseFloat(text, 64); err == nil {
		return Seconds(seconds)
	}
	until, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	now, _ := http.ParseTime(h.Get("Date"))
	return Seconds(until.Sub(cmp.Or(now, time.Now())).Seconds())
}

// Seconds turns a pause that a server asks for into one from zero to an hour.
func Seconds(s float64) time.Duration {
	if s > 0 {
		return time.Duration(min(s, maxWait.Seconds()) * float64(time.Second))
	}
	return 0
}

// ReportBusy is a transport for libraries that show no headers: it turns a refusal
// with a Retry-After header into an error, from which PauseIn reads the pause.
type ReportBusy struct{ Next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t ReportBusy) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.Next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if wait := RetryAfter(resp.Header); wait > 0 && resp.StatusCode >= http.StatusBadRequest {
		resp.Body.Close()
		return nil, fmt.Errorf("the server answered %d %s%s%s", resp.StatusCode, http.StatusText(resp.StatusCode), asksFor, wait)
	}
	return resp, nil
}

const asksFor = " and asks for a pause of "

// PauseIn is the pause in an error that came from ReportBusy, or zero. It reads the
// text, since some of shoutrrr's services keep nothing else of an error.
func PauseIn(err error) time.Duration {
	_, text, _ := strings.Cut(err.Error(), asksFor)
	wait, _ := time.ParseDuration(text)
	return Seconds(wait.Seconds())
}
