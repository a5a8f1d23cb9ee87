package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"warren/programs/telemetry/internal/outbound"
)

// Remote is a storage outside the mesh that speaks Prometheus' protocols.
type Remote struct {
	// Write is the URL that takes remote writes.
	Write string `yaml:"write,omitempty"`
	// Query is the URL below which /api/v1/query answers.
	Query       string `yaml:"query,omitempty"`
	Username    string `yaml:"username,omitempty"`
	Password    string `yaml:"password,omitempty"`
	BearerToken string `yaml:"bearer_token,omitempty"`
	// Tenant is sent as X-Scope-OrgID.
	Tenant string `yaml:"tenant,omitempty"`
	// Primary makes it hold the series and evaluate queries. Controllers keep what rules read.
	Primary bool `yaml:"primary,omitempty"`
}

func (r Remote) post(ctx context.Context, address, contentType string, body []byte) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("User-Agent", "warren")
	if r.Username != "" {
		req.SetBasicAuth(r.Username, r.Password)
	}
	if r.BearerToken != "" {
		req.Header.Set("Authorization", "Bearer "+r.BearerToken)
	}
	if r.Tenant != "" {
		req.Header.Set("X-Scope-OrgID", r.Tenant)
	}
	return req, nil
}

func (r Remote) write(ctx context.Context, c *http.Client, runs []run) error {
	body, err := encodeRuns(runs)
	if err != nil {
		return err
	}
	req, err := r.post(ctx, r.Write, "application/x-protobuf", body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Encoding", "snappy")
	req.Header.Set("X-Prometheus-Remote-Write-Version", "0.1.0")
	return exchange(c, req, discard)
}

// outsideClient reaches the remote storage.
func outsideClient() *http.Client { return outbound.Client(20*time.Second, 2*forwardEvery) }

// statusError is an answer other than success. It leaves out the body, which may
// name series that not every reader may see.
type statusError struct {
	code int
	// tooOld is set where the body says that a sample is older than the storage takes.
	tooOld bool
	wait   time.Duration // from Retry-After
}

func (e statusError) Error() string {
	return fmt.Sprintf("it answered %d %s", e.code, http.StatusText(e.code))
}

func statusOf(err error) int {
	status, _ := errors.AsType[statusError](err)
	return status.code
}

func exchange(c *http.Client, req *http.Request, read func(io.Reader) error) error {
	resp, err := c.Do(req)
	if err != nil {
		return errors.Unwrap(err) // a *url.Error, whose URL may hold a secret
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10)) // the status says enough without it
		says := func(words string) bool { return bytes.Contains(body, []byte(words)) }
		return statusError{
			code: resp.StatusCode, wait: outbound.RetryAfter(resp.Header),
			tooOld: says("too old") || says("out of bounds") && !says("future"),
		}
	}
	return read(resp.Body)
}
