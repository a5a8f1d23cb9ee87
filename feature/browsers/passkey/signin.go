package passkey

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/time/rate"

	browserv1 "warren/api/warren/browser/v1"
	"warren/api/warren/browser/v1/browserv1connect"
	"warren/internal/rpc"
	"warren/internal/throttle"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/peertls"
)

const (
	challengeLifetime = 5 * time.Minute
	bearerLifetime    = time.Hour
	// maxRequestSize is the limit for a request to SignInService, in bytes.
	maxRequestSize = 8 << 10
)

// SignInRoute returns the path and handler of SignInService, which anyone on the internet may call.
// The handler answers "not found" while Offered is false.
func (s *Store) SignInRoute() (string, http.Handler) {
	path, service := rpc.Service(browserv1connect.RegisterSignInServiceHandler).
		Handler(signInService{s}, fault.Conversion(), rpc.ReadLimit(maxRequestSize), rpc.Uncompressed())
	attempts := &throttle.Limiter[netip.Addr]{Interval: time.Second, Burst: 20, Total: rate.NewLimiter(250, 5000)}

	return path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !s.Offered():
			http.NotFound(w, r)
		case !attempts.Allow(peertls.SourceOf(r.RemoteAddr)):
			rpc.WriteError(w, r, fault.Wire(fault.New(fault.Unavailable, "too many attempts from your address").Try("again in a minute").Says(fault.TooManyRequests)))
		default:
			r.Body = http.MaxBytesReader(w, r.Body, maxRequestSize)
			service.ServeHTTP(w, r)
		}
	})
}

// Offered implements host.SignIns. It reports whether there is a passkey or a pending pairing.
func (s *Store) Offered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.loadOnce() == nil && (len(s.passkeys) > 0 || s.pairing.isPending())
}

// Check implements host.SignIns. It reports whether a bearer token is valid, and returns its
// sign-in.
func (s *Store) Check(bearer string) (host.SignIn, bool) {
	address, err := s.Site.Address()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || s.loadOnce() != nil {
		return host.SignIn{}, false
	}

	key, expires, ok := s.verifyBearer(bearer)
	// A passkey is valid only under the public name for which it was made.
	if !ok || key.Host != address.Name {
		return host.SignIn{}, false
	}
	return host.SignIn{Passkey: caller.Passkey{Name: key.Name, SignedOut: key.signedOut}, UID: key.UID, Expires: expires}, true
}

// verifyBearer reports whether a bearer token is valid, and returns its passkey and expiry. s.mu
// must be held.
func (s *Store) verifyBearer(bearer string) (key *passkey, expires time.Time, ok bool) {
	name, token, _ := strings.Cut(bearer, ".")
	if key = s.findByName(name); key != nil {
		expires, ok = verifyToken(key.BearerKey, token)
	}
	return key, expires, ok
}

// signToken returns a token that consists of an expiry time and its HMAC. Challenges and bearer
// tokens both have this form.
func signToken(key string, expires time.Time) string {
	text := strconv.FormatInt(expires.UnixNano(), 10)
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(text))
	return text + "." + hex.EncodeToString(mac.Sum(nil))
}

// verifyToken returns a token's expiry, and reports whether the token was signed with key and has
// not expired.
func verifyToken(key, token string) (expires time.Time, ok bool) {
	text, _, _ := strings.Cut(token, ".")
	nanoseconds, _ := strconv.ParseInt(text, 10, 64)
	expires = time.Unix(0, nanoseconds)
	return expires, hmac.Equal([]byte(token), []byte(signToken(key, expires))) && time.Now().Before(expires)
}

func (key *passkey) newBearer() *browserv1.Bearer {
	expires := time.Now().Add(bearerLifetime)
	return &browserv1.Bearer{Token: key.Name + "." + signToken(key.BearerKey, expires), Expires: expires.UnixMilli()}
}

// signInService implements SignInService. Its methods need not load the passkeys, because
// SignInRoute calls Offered first. Its refusals do not tell a stranger which check has failed.
type signInService struct{ *Store }

// Register adds the passkey that a phone has created, and signs the phone in. The credential's
// challenge must be the token of the pending pairing link.
func (s signInService) Register(_ context.Context, credential *browserv1.Credential) (*browserv1.Bearer, error) {
	address, err := s.Site.Address()
	token := answeredChallenge(credential, "webauthn.create", address)

	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || s.pairing.origin != address.Origin || !s.pairing.accepts(token) {
		return nil, usedLinkError()
	}
	if parsePublicKey(credential.GetPublicKey()) == nil {
		return nil, fault.New(fault.Invalid, "this passkey is neither for ES256 nor for RS256").Try("another browser or password manager")
	}

	now := time.Now()
	key := &passkey{
		Name: s.pairing.name, Host: address.Name, UID: s.pairing.uid, ID: credential.GetId(), PublicKey: credential.GetPublicKey(),
		BearerKey: rand.Text(), Paired: now, LastUsed: now, Synced: new(maySync(credential)), signedOut: make(chan struct{}),
	}
	if err := s.savePasskeys(append(s.passkeys, key)); err != nil {
		return nil, err
	}

	s.pairing = pairing{}
	s.recordAudit("paired the passkey " + key.Name)
	return key.newBearer(), nil
}

func (p pairing) accepts(token []byte) bool {
	return p.isPending() && hmac.Equal(token, []byte(p.token))
}

func usedLinkError() error {
	return fault.New(fault.Denied, "this link was already used, or has expired").Try("warren console pair NAME, for a new one").Says(fault.LinkUsed)
}

// Challenge returns a new challenge for SignIn, and checks the token of a pairing link if there is one.
func (s signInService) Challenge(_ context.Context, req *browserv1.ChallengeRequest) (*browserv1.ChallengeResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if token := req.GetPairingToken(); token != "" && !s.pairing.accepts([]byte(token)) {
		return nil, usedLinkError()
	}
	return &browserv1.ChallengeResponse{Challenge: []byte(signToken(s.challengeKey, time.Now().Add(challengeLifetime)))}, nil
}

// SignIn returns a bearer token if a paired passkey has signed a fresh challenge.
func (s signInService) SignIn(_ context.Context, credential *browserv1.Credential) (*browserv1.Bearer, error) {
	refused := fault.New(fault.Denied, "this passkey was not accepted").Try("again, or warren console pair NAME if it was removed")
	address, err := s.Site.Address()
	challenge := answeredChallenge(credential, "webauthn.get", address)

	s.mu.Lock()
	defer s.mu.Unlock()
	expires, isFresh := verifyToken(s.challengeKey, string(challenge))
	index := slices.IndexFunc(s.passkeys, func(key *passkey) bool { return key.Host == address.Name && bytes.Equal(key.ID, credential.GetId()) })
	if err != nil || !isFresh || index < 0 {
		return nil, refused
	}
	key := s.passkeys[index]
	// The challenge must expire later than the last one that this passkey answered, so that no
	// answer can be replayed.
	if !expires.After(key.lastChallengeExpiry) || !isSignedBy(credential, key.PublicKey) {
		return nil, refused
	}

	key.lastChallengeExpiry = expires
	key.LastUsed = time.Now()
	key.Synced = new(maySync(credential))
	// A failed save does not stop the sign-in, because the person on call may be needed to repair
	// this very disk.
	if err := s.savePasskeys(s.passkeys); err != nil {
		s.Host.Machine.Log.Warn("the time of a sign-in was not saved", "err", err)
	}
	s.recordAudit("signed in with the passkey " + key.Name)
	return key.newBearer(), nil
}

// SignOut replaces the passkey's BearerKey. That invalidates all of the passkey's bearer tokens,
// including the earlier ones of a tab that has extended its sign-in.
func (s signInService) SignOut(_ context.Context, bearer *browserv1.Bearer) (*browserv1.SignOutResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, _, ok := s.verifyBearer(bearer.GetToken())
	if !ok {
		return &browserv1.SignOutResponse{}, nil
	}

	key.BearerKey = rand.Text()
	close(key.signedOut)
	key.signedOut = make(chan struct{})
	s.recordAudit("signed out with the passkey " + key.Name)
	if err := s.savePasskeys(s.passkeys); err != nil {
		s.Host.Machine.Log.Warn("a sign-out was not saved", "err", err)
		return nil, fault.New(fault.Unavailable, "the sign-in has ended only until the node restarts").Try("warren console passkeys remove %s", key.Name)
	}
	return &browserv1.SignOutResponse{}, nil
}
