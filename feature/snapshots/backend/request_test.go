package backend

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"warren/internal/testing/buckettest"
)

// behindFake returns a client of a real server. A fake in front of it answers a request with the status and
// code that refuse returns, unless the status is 0.
func behindFake(t *testing.T, suffix string, refuse func(*http.Request) (status int, code string)) *Bucket {
	t.Helper()
	server, _ := url.Parse(buckettest.Bucket(t))
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server.Host})
	fake := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status, code := refuse(r); status != 0 {
			http.Error(w, fmt.Sprintf("<Error><Code>%s</Code></Error>", code), status)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(fake.Close)

	b, err := NewBucket(fake.URL+server.Path+suffix, "", buckettest.ID+":"+buckettest.Secret)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// MinIO has Object Lock, but lacks AWS's demand for a checksum.
func TestABucketWithObjectLockIsABackend(t *testing.T) {
	t.Parallel()
	b := behindFake(t, "-locked", func(r *http.Request) (int, string) {
		if r.Method == http.MethodPut && r.Header.Get("X-Amz-Checksum-Sha256") == "" {
			return http.StatusBadRequest, "InvalidRequest"
		}
		return 0, ""
	})
	const retention = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>
<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>`
	for _, step := range []struct{ query, body string }{{}, {"?object-lock=", retention}} {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, b.baseURL.String()+step.query, strings.NewReader(step.body))
		r.Header.Set("X-Amz-Bucket-Object-Lock-Enabled", "true")
		res, err := b.send(r, Sum([]byte(step.body)))
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
	}
	testBackend(t, b)
}

func TestABusyBucketWithoutChecksumsIsAskedAgain(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	b := behindFake(t, "", func(r *http.Request) (int, string) {
		if r.Header.Get("X-Amz-Checksum-Sha256") != "" {
			return http.StatusNotImplemented, "NotImplemented"
		}
		return []int{0, http.StatusServiceUnavailable, http.StatusInternalServerError}[requests.Add(1)%3], "SlowDown"
	})
	if err := Write(t.Context(), b, "ledger", []byte(digits)); err != nil {
		t.Fatal(err)
	}
	wantContent(t, b, "ledger", digits)
}
