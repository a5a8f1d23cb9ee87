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
	challengeLife = 5 * time.Minute
	bearerLife    = time.Hour
	// maxCredential bounds a request, in bytes.
	maxCredential = 8 << 10
)

// SignInRoute returns SignInService, for strangers. It does not exist while no sign-in is offered.
func (s *Store) SignInRoute() (string, http.Handler) {
	path, service := rpc.Service(browserv1connect.RegisterSignInServiceHandler).
		Handler(signInService{s}, fault.Conversion(), rpc.ReadLimit(maxCredential), rpc.Uncompressed())
	attempts := &throttle.Limiter[netip.Addr]{Interval: time.Second, Burst: 20, Total: rate.NewLimiter(250, 5000)}
	return path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !s.Offered():
			http.NotFound(w, r)
		case !attempts.Allow(peertls.SourceOf(r.RemoteAddr)):
			rpc.WriteError(w, r, fault.Wire(fault.New(fault.Unavailable, "too many attempts from your address").Try("again in a minute").Says(fault.TooManyRequests)))
		default:
			r.Body = http.MaxBytesReader(w, r.Body, maxCredential)
			service.ServeHTTP(w, r)
		}
	})
}

// Offered implements host.SignIns.
func (s *Store) Offered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.load() == nil && (len(s.passkeys) > 0 || s.pairing.waits())
}

// Check implements host.SignIns.
func (s *Store) Check(bearer string) (host.SignIn, bool) {
	address, err := s.Site.Address()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || s.load() != nil {
		return host.SignIn{}, false
	}
	key, expires, ok := s.openBearer(bearer)
	if !ok || key.Host != address.Name {
		return host.SignIn{}, false
	}
	return host.SignIn{Passkey: caller.Passkey{Name: key.Name, SignedOut: key.signedOut}, UID: key.UID, Expires: expires}, true
}

// openBearer returns the passkey that a valid bearer belongs to. It is called with s.mu held.
func (s *Store) openBearer(bearer string) (key *passkey, expires time.Time, ok bool) {
	name, token, _ := strings.Cut(bearer, ".")
	if key = s.named(name); key != nil {
		expires, ok = openToken(key.BearerKey, token)
	}
	return key, expires, ok
}

// sealToken returns an expiry with its HMAC. Challenges and bearers are such tokens.
func sealToken(key string, expires time.Time) string {
	text := strconv.FormatInt(expires.UnixNano(), 10)
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(text))
	return text + "." + hex.EncodeToString(mac.Sum(nil))
}

// openToken reports whether a token was sealed with a key, and has not expired.
func openToken(key, token string) (expires time.Time, ok bool) {
	text, _, _ := strings.Cut(token, ".")
	nanoseconds, _ := strconv.ParseInt(text, 10, 64)
	expires = time.Unix(0, nanoseconds)
	return expires, hmac.Equal([]byte(token), []byte(sealToken(key, expires))) && time.Now().Before(expires)
}

func (key *passkey) bearer() *browserv1.Bearer {
	expires := time.Now().Add(bearerLife)
	return &browserv1.Bearer{Token: key.Name + "." + sealToken(key.BearerKey, expires), Expires: expires.UnixMilli()}
}

// signInService is reached only after Offered, which has read the file. Its refusals do not tell a
// stranger which check has failed.
type signInService struct{ *Store }

func (s signInService) Register(_ context.Context, credential *browserv1.Credential) (*browserv1.Bearer, error) {
	address, err := s.Site.Address()
	token := challengeOf(credential, "webauthn.create", address)
	s.mu.Lock()
	defer s.mu.Unlock()
	isNotPairing := err != nil || !s.pairing.waits()
	if isNotPairing || s.pairing.origin != address.Origin || !hmac.Equal(token, []byte(s.pairing.token)) {
		return nil, fault.New(fault.Denied, "this link was already used, or has expired").Try("warren console pair NAME, for a new one")
	}
	if parseKey(credential.GetPublicKey()) == nil {
		return nil, fault.New(fault.Invalid, "this passkey is neither for ES256 nor for RS256").Try("another browser or password manager")
	}
	now := time.Now()
	key := &passkey{
		Name: s.pairing.name, Host: address.Name, UID: s.pairing.uid, ID: credential.GetId(), PublicKey: credential.GetPublicKey(),
		BearerKey: rand.Text(), Paired: now, LastUsed: now, Synced: new(maySync(credential)), signedOut: make(chan struct{}),
	}
	if err := s.save(append(s.passkeys, key)); err != nil {
		return nil, err
	}
	s.pairing = pairing{}
	s.note("paired the passkey " + key.Name)
	return key.bearer(), nil
}

func (s signInService) Challenge(context.Context, *browserv1.ChallengeRequest) (*browserv1.ChallengeResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &browserv1.ChallengeResponse{Challenge: []byte(sealToken(s.challengeKey, time.Now().Add(challengeLife)))}, nil
}

func (s signInService) SignIn(_ context.Context, credential *browserv1.Credential) (*browserv1.Bearer, error) {
	refused := fault.New(fault.Denied, "this passkey was not accepted").Try("again, or warren console pair NAME if it was removed")
	address, err := s.Site.Address()
	challenge := challengeOf(credential, "webauthn.get", address)
	s.mu.Lock()
	defer s.mu.Unlock()
	expires, fresh := openToken(s.challengeKey, string(challenge))
	index := slices.IndexFunc(s.passkeys, func(key *passkey) bool { return key.Host == address.Name && bytes.Equal(key.ID, credential.GetId()) })
	if err != nil || !fresh || index < 0 {
		return nil, refused
	}
	key := s.passkeys[index]
	if !expires.After(key.lastChallenge) || !signedBy(credential, key.PublicKey) {
		return nil, refused
	}
	key.lastChallenge = expires
	key.LastUsed = time.Now()
	key.Synced = new(maySync(credential))
	if err := s.save(s.passkeys); err != nil { // whoever is on call may be needed for that very disk
		s.Host.Machine.Log.Warn("the time of a sign-in was not saved", "err", err)
	}
	s.note("signed in with the passkey " + key.Name)
	return key.bearer(), nil
}

// SignOut replaces the passkey's key for bearers. That also ends the earlier bearers of a tab that
// has extended its sign-in.
func (s signInService) SignOut(_ context.Context, bearer *browserv1.Bearer) (*browserv1.SignOutResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, _, ok := s.openBearer(bearer.GetToken())
	if !ok {
		return &browserv1.SignOutResponse{}, nil
	}

	key.BearerKey = rand.Text()
	close(key.signedOut)
	key.signedOut = make(chan struct{})
	s.note("signed out with the passkey " + key.Name)
	if err := s.save(s.passkeys); err != nil {
		s.Host.Machine.Log.Warn("a sign-out was not saved", "err", err)
		return nil, fault.New(fault.Unavailable, "the sign-in has ended only until the node restarts").Try("warren console passkeys remove %s", key.Name)
	}
	return &browserv1.SignOutResponse{}, nil
}
