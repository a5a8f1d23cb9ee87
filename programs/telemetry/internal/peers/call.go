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

// Post sends body to a path of a controller, and has read take the answer, all within limit.
func Post(ctx context.Context, c *http.Client, peer, path string, body []byte, limit time.Duration, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+peer+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := c.Do(req)
	if err != nil {
		return errors.Unwrap(err) // a *url.Error, whose URL says nothing to people
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return StatusError(resp.StatusCode)
	}
	return read(resp.Body)
}

// JSON reads at most so many bytes into v.
func JSON(v any, most int64) func(io.Reader) error {
	return func(r io.Reader) error {
		limited := &io.LimitedReader{R: r, N: most}
		err := json.NewDecoder(limited).Decode(v)
		if err != nil && limited.N == 0 {
			return fmt.Errorf("the answer is larger than %d MiB", most>>20)
		}
		return err
	}
}
