package automation

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	automationv1 "warren/api/warren/automation/v1"
	"warren/internal/disk"
	"warren/mesh/identity"
	"warren/node/fault"
)

const (
	maxTokens = 100
	// tokenPrefix lets scanners for secrets recognise a token.
	tokenPrefix = "warren_"
	// lastUseStep is how far the time of a token's last use may be behind on disk.
	lastUseStep = time.Minute
	// Each token can make callsAtOnce calls, and then callsPerSecond.
	callsAtOnce, callsPerSecond = 200, 100
)

// token is stored without its secret.
type token struct {
	Name     string    `json:"name"`
	Hash     []byte    `json:"sha256"`
	Created  time.Time `json:"created"`
	Until    time.Time `json:"until"`
	LastUsed time.Time `json:"last_used,omitzero"`

	// calls is nil until the token is used.
	calls *rate.Limiter
}

func (t token) message() *automationv1.Token {
	return &automationv1.Token{Name: t.Name, Created: t.Created.UnixMilli(), Until: t.Until.UnixMilli(), LastUsed: max(0, t.LastUsed.UnixMilli())}
}

// tokenStore keeps the tokens in a file. The file has no earlier generation, which could bring a removed token back.
type tokenStore struct {
	path string

	mu       sync.Mutex
	isLoaded bool
	tokens   []token // by name
	savedAt  time.Time
}

// load reads the file once. The caller holds s.mu.
func (s *tokenStore) load() error {
	if s.isLoaded {
		return nil
	}

	data, err := os.ReadFile(s.path)
	if err == nil {
		err = json.Unmarshal(data, &s.tokens)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fault.New(fault.Unavailable, "the tokens in %s cannot be read: %w", s.path, err).Try("remove that file, and add the tokens again")
	}
	s.isLoaded = true
	return nil
}

// save replaces the tokens, unless they cannot be written. The caller holds s.mu.
func (s *tokenStore) save(tokens []token) error {
	data, err := json.Marshal(tokens)
	if err == nil {
		err = disk.Save(s.path, data)
	}
	if err == nil {
		s.tokens = tokens
	}
	return err
}

func (s *tokenStore) list() ([]token, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.load()
	return slices.Clone(s.tokens), err
}

func (s *tokenStore) add(name string, until, now time.Time) (_ token, secret string, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		return token{}, "", err
	}

	at, exists := slices.BinarySearchFunc(s.tokens, name, func(t token, name string) int { return strings.Compare(t.Name, name) })
	switch {
	case !identity.ValidName(name):
		return token{}, "", fault.New(fault.Invalid, "a token cannot be named %.70q", name).Try("up to %d of a-z, 0-9 and '-'", identity.MaxName)
	case !until.After(now):
		return token{}, "", fault.New(fault.Invalid, "a token needs an end in the future").Try("--until 365d")
	case exists:
		return token{}, "", fault.New(fault.Conflict, "there is a token %q already", name).Try("another name, and remove this token once its program has the new one")
	case len(s.tokens) >= maxTokens:
		return token{}, "", fault.New(fault.Conflict, "a service account has at most %d tokens", maxTokens).Try("warren api tokens remove NAME")
	}

	var random [32]byte
	_, _ = rand.Read(random[:]) // never fails
	secret = tokenPrefix + base64.RawURLEncoding.EncodeToString(random[:])
	hash := sha256.Sum256([]byte(secret))
	added := token{Name: name, Hash: hash[:], Created: now, Until: until}
	return added, secret, s.save(slices.Insert(slices.Clone(s.tokens), at, added))
}

func (s *tokenStore) remove(name string, dryRun bool) (token, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		return token{}, err
	}

	at := slices.IndexFunc(s.tokens, func(t token) bool { return t.Name == name })
	if at < 0 {
		return token{}, fault.New(fault.NotFound, "there is no token %.70q", name).Try("warren api tokens")
	}
	removed := s.tokens[at]
	if dryRun {
		return removed, nil
	}
	return removed, s.save(slices.Delete(slices.Clone(s.tokens), at, at+1))
}

// use checks a secret, and counts one call against its token.
func (s *tokenStore) use(secret string, now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		return err
	}

	hash := sha256.Sum256([]byte(secret))
	at := slices.IndexFunc(s.tokens, func(t token) bool { return subtle.ConstantTimeCompare(t.Hash, hash[:]) == 1 })
	if at < 0 {
		return fault.New(fault.Denied, "the call has no valid token").Because(unauthenticated).Try("the header Authorization: Bearer TOKEN, with a token from warren api tokens add")
	}
	t := &s.tokens[at]
	if !now.Before(t.Until) {
		return fault.New(fault.Denied, "the token %s ended at %s", t.Name, t.Until.UTC().Format(time.RFC3339)).Because(unauthenticated).Try("a new one from warren api tokens add")
	}

	if t.calls == nil {
		t.calls = rate.NewLimiter(callsPerSecond, callsAtOnce)
	}
	if !t.calls.AllowN(now, 1) {
		return fault.New(fault.Unavailable, "a token can make %d calls a second", callsPerSecond).Because(tooOften).Try("again in a second")
	}

	t.LastUsed = now
	if now.Sub(s.savedAt).Abs() >= lastUseStep {
		s.savedAt = now
		_ = s.save(s.tokens) // a full disk is no reason to refuse a call
	}
	return nil
}
