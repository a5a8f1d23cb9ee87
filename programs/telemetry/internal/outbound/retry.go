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

// RetryAfter returns the pause that a response's Retry-After header asks for (RFC 9110, section
// 10.2.3), or zero. If the header holds a date, the pause is measured from the server's own Date
// header.
func RetryAfter(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseFloat(text, 64); err == nil {
		return PauseFromSeconds(seconds)
	}

	until, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	serverTime, _ := http.ParseTime(h.Get("Date"))
	return PauseFromSeconds(until.Sub(cmp.Or(serverTime, time.Now())).Seconds())
}

// PauseFromSeconds converts a pause that a server asks for to a duration between zero and one hour.
func PauseFromSeconds(seconds float64) time.Duration {
	if seconds > 0 {
		return time.Duration(min(seconds, maxWait.Seconds()) * float64(time.Second))
	}
	return 0
}

// ReportBusy is a transport for libraries that hide the response headers from their callers. It
// turns an error response with a Retry-After header into an error, from which PauseInError reads
// the pause.
type ReportBusy struct{ Next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t ReportBusy) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.Next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if wait := RetryAfter(resp.Header); wait > 0 && resp.StatusCode >= http.StatusBadRequest {
		resp.Body.Close()
		return nil, fmt.Errorf("the server answered %d %s%s%s", resp.StatusCode, http.StatusText(resp.StatusCode), pauseMarker, wait)
	}
	return resp, nil
}

// pauseMarker precedes the pause in the text of ReportBusy's errors.
const pauseMarker = " and asks for a pause of "

// PauseInError returns the pause in an error that came from ReportBusy, or zero. It parses the
// error's text, because some of shoutrrr's services keep only the text of an error.
func PauseInError(err error) time.Duration {
	_, text, _ := strings.Cut(err.Error(), pauseMarker)
	wait, _ := time.ParseDuration(text)
	return PauseFromSeconds(wait.Seconds())
}
