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
	// Query is the base URL of the query API, without /api/v1/query.
	Query       string `yaml:"query,omitempty"`
	Username    string `yaml:"username,omitempty"`
	Password    string `yaml:"password,omitempty"`
	BearerToken string `yaml:"bearer_token,omitempty"`
	// Tenant is sent as X-Scope-OrgID.
	Tenant string `yaml:"tenant,omitempty"`
	// Primary makes this storage hold the series and evaluate queries. Controllers then keep only
	// the samples that rules read.
	Primary bool `yaml:"primary,omitempty"`
}

// newPostRequest returns a request that carries the storage's credentials and tenant.
func (r Remote) newPostRequest(ctx context.Context, address, contentType string, body []byte) (*http.Request, error) {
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

func (r Remote) writeSamples(ctx context.Context, client *http.Client, runs []sampleRun) error {
	body, err := encodeRuns(runs)
	if err != nil {
		return err
	}
	req, err := r.newPostRequest(ctx, r.Write, "application/x-protobuf", body)
	if err != nil {
		return err
	}

	req.Header.Set("Content-Encoding", "snappy")
	req.Header.Set("X-Prometheus-Remote-Write-Version", "0.1.0")
	return doRequest(client, req, ignoreBody)
}

// newRemoteClient returns the HTTP client for the remote storage.
func newRemoteClient() *http.Client { return outbound.Client(20*time.Second, 2*forwardInterval) }

// statusError is an HTTP answer other than success. It leaves out the body, which may name series
// that not every reader may see.
type statusError struct {
	code int
	// tooOld is true if the body says that a sample is older than the storage accepts.
	tooOld     bool
	retryAfter time.Duration
}

func (e statusError) Error() string {
	return fmt.Sprintf("it answered %d %s", e.code, http.StatusText(e.code))
}

// statusOf returns the HTTP status in err, or 0 if err is not a statusError.
func statusOf(err error) int {
	status, _ := errors.AsType[statusError](err)
	return status.code
}

// doRequest sends req, and passes the body of a successful answer to read.
func doRequest(client *http.Client, req *http.Request, read func(io.Reader) error) error {
	resp, err := client.Do(req)
	if err != nil {
		return errors.Unwrap(err) // drop the *url.Error, whose URL may hold a secret
	}
	defer resp.Body.Close()

	if resp.StatusCode/100 != 2 {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10)) // the status says enough without it
		bodyContains := func(words string) bool { return bytes.Contains(body, []byte(words)) }
		return statusError{
			code: resp.StatusCode, retryAfter: outbound.RetryAfter(resp.Header),
			tooOld: bodyContains("too old") || bodyContains("out of bounds") && !bodyContains("future"),
		}
	}
	return read(resp.Body)
}
