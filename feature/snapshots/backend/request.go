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

// maxAttempts is how often one request is tried at most. All attempts together take about 20
// seconds.
const maxAttempts = 8

// statusError is an S3 response with a status of 300 or above. Code and Message come from its XML
// body.
type statusError struct {
	status        int
	Code, Message string
}

func (e *statusError) Error() string {
	explanation := strings.Trim(e.Code+": "+e.Message, ": ")
	return fmt.Sprintf("the bucket answered %.200s", cmp.Or(explanation, fmt.Sprint(e.status, " ", http.StatusText(e.status))))
}

// IsBusy reports whether err is a temporary failure after which S3 expects the client to retry.
func IsBusy(err error) bool {
	e, ok := errors.AsType[*statusError](err)
	retryStatuses := []int{http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}
	return ok && (slices.Contains(retryStatuses, e.status) || e.Code == "RequestTimeout")
}

// isChecksumError reports whether an upload may have been refused because of the checksum headers:
// for having them if sentChecksum is true, and for lacking them otherwise.
func isChecksumError(err error, sentChecksum bool) bool {
	e, ok := errors.AsType[*statusError](err)
	if ok && sentChecksum {
		return e.status == http.StatusNotImplemented || e.Code == "InvalidArgument"
	}
	return ok && e.Code == "InvalidRequest"
}

// send signs and sends a request, and retries after a temporary failure. A request with a streamed
// body is sent only once, and the source of the stream has to retry. bodySum is the Sum of the
// request's body. The caller closes the body of the response.
func (b *Bucket) send(r *http.Request, bodySum string) (*http.Response, error) {
	backoff := retry.Backoff{First: 200 * time.Millisecond, Max: 8 * time.Second}
	canResend := r.Body == nil || r.GetBody != nil

	for attempt := 1; ; attempt++ {
		withChecksum := r.Method == http.MethodPut && !b.rejectsChecksums.Load()
		res, err := b.sendOnce(r.Clone(r.Context()), bodySum, withChecksum)

		shouldRetry := IsBusy(err) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
		if r.Method == http.MethodPut && isChecksumError(err, withChecksum) {
			// Switch from sending checksums to omitting them, or back.
			b.rejectsChecksums.Store(withChecksum)
			shouldRetry = true
		}

		isLastAttempt := !shouldRetry || !canResend || attempt == maxAttempts
		if isLastAttempt || !backoff.Wait(r.Context()) {
			return res, err
		}
	}
}

// sendOnce signs and sends a request without retrying. It turns a status of 300 or above into
// fs.ErrNotExist, ErrHash or a statusError.
func (b *Bucket) sendOnce(r *http.Request, bodySum string, withChecksum bool) (*http.Response, error) {
	sum, err := hex.DecodeString(bodySum)
	if err != nil || len(sum) != sha256.Size {
		return nil, ErrHash
	}

	if r.GetBody != nil {
		r.Body, _ = r.GetBody() // cannot fail, since the body is in memory
	}
	if withChecksum { // a bucket with Object Lock requires a checksum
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

	statusErr := &statusError{status: res.StatusCode}
	_ = xml.NewDecoder(io.LimitReader(res.Body, 64<<10)).Decode(statusErr) // the response to HEAD has no body
	switch {
	case res.StatusCode == http.StatusNotFound && statusErr.Code != "NoSuchBucket":
		return nil, fs.ErrNotExist
	case slices.Contains([]string{"XAmzContentSHA256Mismatch", "XAmzContentChecksumMismatch", "BadDigest"}, statusErr.Code):
		return nil, ErrHash
	}
	return nil, statusErr
}
