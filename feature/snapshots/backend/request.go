package backend

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"

	"warren/internal/retry"
)

// maxAttempts bounds the tries of one request, which then take about 20 seconds.
const maxAttempts = 8

// statusError is an answer of the bucket with a status of 300 or above.
type statusError struct {
	status        int
	Code, Message string
}

func (e *statusError) Error() string {
	explanation := strings.Trim(e.Code+": "+e.Message, ": ")
	return fmt.Sprintf("the bucket answered %.200s", cmp.Or(explanation, fmt.Sprint(e.status, " ", http.StatusText(e.status))))
}

// IsBusy reports whether an error is one after which S3 expects the request to be tried again.
func IsBusy(err error) bool {
	e, ok := errors.AsType[*statusError](err)
	statuses := []int{http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}
	return ok && (slices.Contains(statuses, e.status) || e.Code == "RequestTimeout")
}

// objectsToChecksum reports whether an upload may have been refused for its checksum, or for the lack of one.
func objectsToChecksum(err error, wasSent bool) bool {
	e, ok := errors.AsType[*statusError](err)
	if ok && wasSent {
		return e.status == http.StatusNotImplemented || e.Code == "InvalidArgument"
	}
	return ok && e.Code == "InvalidRequest"
}

// send signs and sends a request, and repeats it after a temporary failure. A body that is a stream is
// sent once, since its sender tries again. bodySum is the body's Sum. The caller closes the body of the
// response.
func (b *Bucket) send(r *http.Request, bodySum string) (*http.Response, error) {
	backoff := retry.Backoff{First: 200 * time.Millisecond, Max: 8 * time.Second}
	repeatable := r.Body == nil || r.GetBody != nil
	for attempt := 1; ; attempt++ {
		withChecksum := r.Method == http.MethodPut && !b.refusesChecksums.Load()
		res, err := b.sendOnce(r.Clone(r.Context()), bodySum, withChecksum)

		worthRepeating := IsBusy(err) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
		if r.Method == http.MethodPut && objectsToChecksum(err, withChecksum) {
			b.refusesChecksums.Store(withChecksum)
			worthRepeating = true
		}
		isLastAttempt := !worthRepeating || !repeatable || attempt == maxAttempts
		if isLastAttempt || !backoff.Wait(r.Context()) {
			return res, err
		}
	}
}

func (b *Bucket) sendOnce(r *http.Request, bodySum string, withChecksum bool) (*http.Response, error) {
	sum, err := hex.DecodeString(bodySum)
	if err != nil || len(sum) != sha256.Size {
		return nil, ErrHash
	}
	if r.GetBody != nil {
		r.Body, _ = r.GetBody() // it is in memory
	}
	if withChecksum { // a bucket with Object Lock demands one
		r.Header.Set("X-Amz-Sdk-Checksum-Algorithm", "SHA256")
		r.Header.Set("X-Amz-Checksum-Sha256", base64.StdEncoding.EncodeToString(sum))
	}

	signer := sigv4.New(func(options *v4.SignerOptions) {
		options.AddPayloadHashHeader = true
		options.DisableDoublePathEscape = true
	})
	if err := signer.SignRequest(&sigv4.SignRequestInput{Request: r, PayloadHash: sum, Credentials: b.key, Service: "s3", Region: b.region}); err != nil {
		return nil, err
	}
	res, err := b.client.Do(r)
	if err != nil || res.StatusCode < http.StatusMultipleChoices {
		return res, err
	}
	defer res.Body.Close()

	answer := &statusError{status: res.StatusCode}
	_ = xml.NewDecoder(io.LimitReader(res.Body, 64<<10)).Decode(answer) // the answer to HEAD has no body
	switch {
	case res.StatusCode == http.StatusNotFound && answer.Code != "NoSuchBucket":
		return nil, fs.ErrNotExist
	case slices.Contains([]string{"XAmzContentSHA256Mismatch", "XAmzContentChecksumMismatch", "BadDigest"}, answer.Code):
		return nil, ErrHash
	}
	return nil, answer
}
