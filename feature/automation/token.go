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
	// tokenPrefix lets secret scanners recognise a token.
	tokenPrefix = "warren_"
	// lastUseSaveInterval limits how often the tokens are saved only to record their last use.
	lastUseSaveInterval = time.Minute
	// Each token can make a burst of callBurst calls, and then callsPerSecond.
	callBurst, callsPerSecond = 200, 100
)

// token is the stored record of an API token. It has only the hash of the token's secret.
type token struct {
	Name     string    `json:"name"`
	Hash     []byte    `json:"sha256"`
	Created  time.Time `json:"created"`
	Until    time.Time `json:"until"`
	LastUsed time.Time `json:"last_used,omitzero"`

	// limiter is nil until the token is first used.
	limiter *rate.Limiter
}

func (t token) toProto() *automationv1.Token {
	return &automationv1.Token{Name: t.Name, Created: t.Created.UnixMilli(), Until: t.Until.UnixMilli(), LastUsed: max(0, t.LastUsed.UnixMilli())}
}

// tokenStore keeps the tokens in a file. No earlier version of the file is kept, since falling back
// to one could bring a removed token back.
type tokenStore struct {
	path string

	mu             sync.Mutex
	isLoaded       bool
	tokens         []token // sorted by name
	lastUseSavedAt time.Time
}

// loadOnce reads the file, unless it has been read already. The caller holds s.mu.
func (s *tokenStore) loadOnce() error {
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

// replaceTokens writes tokens to the file and, if that succeeds, makes them the current tokens. The
// caller holds s.mu.
func (s *tokenStore) replaceTokens(tokens []token) error {
	data, err := json.Marshal(tokens)
	if err == nil {
		err = disk.Save(s.path, data)
	}
	if err == nil {
		s.tokens = tokens
	}
	return err
}

func (s *tokenStore) listTokens() ([]token, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.loadOnce()
	return slices.Clone(s.tokens), err
}

// addToken creates a token that expires at until, and returns it with its secret. The secret is not
// stored.
func (s *tokenStore) addToken(name string, until, now time.Time) (_ token, secret string, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.loadOnce(); err != nil {
		return token{}, "", err
	}

	i, exists := slices.BinarySearchFunc(s.tokens, name, func(t token, name string) int { return strings.Compare(t.Name, name) })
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
	return added, secret, s.replaceTokens(slices.Insert(slices.Clone(s.tokens), i, added))
}

func (s *tokenStore) removeToken(name string, dryRun bool) (token, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.loadOnce(); err != nil {
		return token{}, err
	}

	i := slices.IndexFunc(s.tokens, func(t token) bool { return t.Name == name })
	if i < 0 {
		return token{}, fault.New(fault.NotFound, "there is no token %.70q", name).Try("warren api tokens")
	}
	removed := s.tokens[i]
	if dryRun {
		return removed, nil
	}
	return removed, s.replaceTokens(slices.Delete(slices.Clone(s.tokens), i, i+1))
}

// authoriseCall checks that a secret belongs to an unexpired token, and counts one call against
// that token's rate limit.
func (s *tokenStore) authoriseCall(secret string, now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.loadOnce(); err != nil {
		return err
	}

	hash := sha256.Sum256([]byte(secret))
	i := slices.IndexFunc(s.tokens, func(t token) bool { return subtle.ConstantTimeCompare(t.Hash, hash[:]) == 1 })
	if i < 0 {
		return fault.New(fault.Denied, "the call has no valid token").Because(reasonUnauthenticated).Try("the header Authorization: Bearer TOKEN, with a token from warren api tokens add")
	}
	t := &s.tokens[i]
	if !now.Before(t.Until) {
		return fault.New(fault.Denied, "the token %s ended at %s", t.Name, t.Until.UTC().Format(time.RFC3339)).Because(reasonUnauthenticated).Try("a new one from warren api tokens add")
	}

	if t.limiter == nil {
		t.limiter = rate.NewLimiter(callsPerSecond, callBurst)
	}
	if !t.limiter.AllowN(now, 1) {
		return fault.New(fault.Unavailable, "a token can make %d calls a second", callsPerSecond).Because(reasonRateLimited).Try("again in a second")
	}

	t.LastUsed = now
	if now.Sub(s.lastUseSavedAt).Abs() >= lastUseSaveInterval {
		s.lastUseSavedAt = now
		_ = s.replaceTokens(s.tokens) // a full disk is no reason to refuse a call
	}
	return nil
}
