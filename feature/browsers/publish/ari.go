package publish

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/acme"
)

const (
	// ariInterval is the longest time between two requests for ACME Renewal Information (RFC 9773).
	ariInterval = 6 * time.Hour
	ariTimeout  = 10 * time.Second
	maxARIBody  = 64 << 10
)

// renewalInfo says when the certificate authority wants a certificate to be renewed. For a revoked
// certificate, the window is in the past.
type renewalInfo struct {
	SuggestedWindow struct{ Start, End time.Time }
	retryAfter      time.Duration // when to ask again; zero if the authority does not say
}

// followRenewalInfo brings the next order forward if the certificate authority advises that. It
// never delays an order, and does not shorten the pause after a failed order.
func (s *site) followRenewalInfo(ctx context.Context, schedule *orderSchedule) {
	now := time.Now().Round(0) // drops the monotonic clock
	current := s.ownCertificate()
	// Do not ask if there is no certificate to renew, if the last order failed, or if it is too
	// soon to ask again.
	if current == nil || schedule.lastErr != nil || now.Before(schedule.nextARI) {
		return
	}

	schedule.nextARI = now.Add(ariInterval)
	info, err := s.fetchRenewalInfo(ctx, current.Leaf)
	if err != nil {
		s.machine.Log.Debug("renewal information was not read", "err", err)
		return
	}
	if info.retryAfter > 0 {
		schedule.nextARI = now.Add(min(max(info.retryAfter, time.Minute), ariInterval))
	}

	// Pick a random time within the suggested window.
	window := info.SuggestedWindow
	if advised := window.Start.Add(rand.N(window.End.Sub(window.Start))); advised.Before(schedule.nextOrder) {
		schedule.nextOrder = advised
	}
}

// fetchRenewalInfo asks the certificate authority when to renew leaf. It reads the ACME directory
// itself, because package acme does not know this extension.
func (s *site) fetchRenewalInfo(ctx context.Context, leaf *x509.Certificate) (info renewalInfo, err error) {
	ctx, cancel := context.WithTimeout(ctx, ariTimeout)
	defer cancel()
	client, err := s.acmeClient()
	if err != nil {
		return info, err
	}

	var directory struct{ RenewalInfo string }
	if _, err := fetchJSON(ctx, client, s.Directory, &directory); err != nil {
		return info, err
	}
	if directory.RenewalInfo == "" {
		return info, errors.New("the certificate authority offers none")
	}

	header, err := fetchJSON(ctx, client, strings.TrimSuffix(directory.RenewalInfo, "/")+"/"+certificateID(leaf), &info)
	if err != nil {
		return info, err
	}
	if window := info.SuggestedWindow; window.Start.IsZero() || !window.End.After(window.Start) {
		return info, errors.New("the suggested window is not valid")
	}
	seconds, _ := strconv.Atoi(header.Get("Retry-After"))
	info.retryAfter = time.Duration(seconds) * time.Second
	return info, nil
}

// certificateID returns the identifier that RFC 9773, section 4.1, defines for a certificate.
func certificateID(leaf *x509.Certificate) string {
	serial := leaf.SerialNumber.FillBytes(make([]byte, leaf.SerialNumber.BitLen()/8+1)) // with DER's sign bit
	return base64.RawURLEncoding.EncodeToString(leaf.AuthorityKeyId) + "." + base64.RawURLEncoding.EncodeToString(serial)
}

func fetchJSON(ctx context.Context, client *acme.Client, address string, into any) (http.Header, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("User-Agent", client.UserAgent)

	response, err := client.HTTPClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answered with status %d", address, response.StatusCode)
	}
	return response.Header, json.NewDecoder(io.LimitReader(response.Body, maxARIBody)).Decode(into)
}
