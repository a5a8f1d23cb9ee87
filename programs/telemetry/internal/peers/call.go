package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// StatusError is an HTTP status other than success.
type StatusError int

func (e StatusError) Error() string {
	return fmt.Sprintf("it answered %d %s", int(e), http.StatusText(int(e)))
}

// Post sends body to path on the controller whose ID is peer, and passes the response body to read.
// The timeout covers both the request and the reading.
func Post(ctx context.Context, client *http.Client, peer, path string, body []byte, timeout time.Duration, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+peer+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return errors.Unwrap(err) // a *url.Error, whose URL says nothing to people
	}
	defer resp.Body.Close()

	if resp.StatusCode/100 != 2 {
		return StatusError(resp.StatusCode)
	}
	return read(resp.Body)
}

// DecodeJSON returns a read function for Post that decodes at most maxBytes of JSON into v.
func DecodeJSON(v any, maxBytes int64) func(io.Reader) error {
	return func(r io.Reader) error {
		limited := &io.LimitedReader{R: r, N: maxBytes}
		err := json.NewDecoder(limited).Decode(v)
		if err != nil && limited.N == 0 {
			return fmt.Errorf("the answer is larger than %d MiB", maxBytes>>20)
		}
		return err
	}
}
