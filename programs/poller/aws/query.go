package aws

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"warren/programs/poller/internal/cloud"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"
)

// service is one API of AWS in one region.
type service struct {
	*cloud.Client
	// name is the service's name in signatures, and iamPrefix is its name in IAM policies.
	name, iamPrefix, version, region string
	url                              *url.URL
	keys                             credentials.Credentials
}

// newRequest builds a signed request of the Query protocol.
func (s *service) newRequest(ctx context.Context, action string, params url.Values, now time.Time) (*http.Request, error) {
	form := url.Values{"Action": {action}, "Version": {s.version}}
	maps.Copy(form, params)
	body := form.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url.String(), strings.NewReader(body))
	if err != nil {
		return nil, err
	}

	req.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	sum := sha256.Sum256([]byte(body))
	err = sigv4.New().SignRequest(&sigv4.SignRequestInput{Request: req, PayloadHash: sum[:], Credentials: s.keys, Service: s.name, Region: s.region, Time: now})
	return req, err
}

// call makes a call once, and returns the root of the response. The error is a *cloud.Refusal if
// AWS has certainly done nothing.
func (s *service) call(ctx context.Context, action string, params url.Values) (*cloud.Element, error) {
	req, err := s.newRequest(ctx, action, params, time.Now())
	if err != nil {
		return nil, err
	}
	response, err := s.Do(req)
	if err != nil {
		return nil, err
	}

	root := cloud.ParseXML(response.Body)
	if response.Status == http.StatusOK && root != nil && root.Name == action+"Response" {
		return root, nil
	}

	failure := cmp.Or(root.First("Errors/Error"), root.First("Error"))
	if failure.Text("Code") == "" {
		return nil, response.UnexpectedError("AWS")
	}

	code := fmt.Sprintf("%.60s", s.Sanitise(failure.Text("Code")))
	refusal := &cloud.Refusal{Code: code, Message: fmt.Sprintf("AWS refuses %s with %s", action, code)}
	switch code {
	case "RequestLimitExceeded", "Throttling", "ThrottlingException", "RequestThrottled":
		refusal.Throttled = true
		refusal.Message = "AWS is throttling the account's calls (" + code + "); if that lasts, poll less often with --every"
	case "ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired", "RequestExpired":
		refusal.Message = "the credentials have expired, or the poller's clock is wrong (" + code + "); give new ones with warren sources set --secret-file"
	case "AuthFailure", "InvalidClientTokenId", "SignatureDoesNotMatch", "UnrecognizedClientException", "InvalidAccessKeyId":
		refusal.Message = "AWS does not accept the credentials (" + code + "); check that the key is active, the region enabled and the poller's clock right, or give new ones with warren sources set --secret-file"
	case "UnauthorizedOperation", "AccessDenied", "AccessDeniedException":
		refusal.Message = fmt.Sprintf("access denied; allow %s:%s in the IAM policy of the credentials", s.iamPrefix, action)
	case "ServiceUnavailable", "Unavailable":
		return nil, fmt.Errorf("AWS answers %s; %w", code, cloud.ErrOverloaded)
	default:
		// Among the server's own errors, only a lack of capacity shows that nothing was done.
		serverError := response.Status >= http.StatusInternalServerError && !strings.HasPrefix(code, "Insufficient")
		if serverError || strings.Contains(code, "Internal") {
			return nil, fmt.Errorf("AWS has failed with %s; check the AWS Health Dashboard", code)
		}
		refusal.Detail = s.Sanitise(failure.Text("Message"))
	}
	return nil, refusal
}

// callWithRetry makes a read-only call, and repeats it while it is throttled.
func (s *service) callWithRetry(ctx context.Context, action string, params url.Values) (*cloud.Element, error) {
	return cloud.RetryThrottled(ctx, func() (*cloud.Element, error) { return s.call(ctx, action, params) })
}

// forEachItem calls fn for the items at itemPath, on all pages of one of EC2's lists.
func (s *service) forEachItem(ctx context.Context, action, itemPath string, params url.Values, fn func(*cloud.Element)) error {
	return cloud.ForEachPage(func(token string) (int, string, error) {
		if token != "" {
			params.Set("NextToken", token)
		}
		page, err := s.callWithRetry(ctx, action, params)
		setName, subPath, _ := strings.Cut(itemPath, "/")
		if err != nil || page.First(setName) == nil {
			return 0, "", cmp.Or(err, cloud.MalformedError("AWS"))
		}

		items := page.First(setName).All(subPath)
		for _, item := range items {
			fn(item)
		}
		return len(items), page.Text("nextToken"), nil
	})
}
