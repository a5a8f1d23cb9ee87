package passkey

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	browserv1 "warren/api/warren/browser/v1"
	"warren/consensus/auditqueue"
	"warren/feature/browsers/passkey/passkeytest"
	"warren/feature/browsers/publish"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/host/hosttest"
)

const name = "owner.help.example"

type fakeSite struct {
	name string
	caa  error
}

func (s *fakeSite) Address() (publish.Address, error) {
	return publish.Address{Name: s.name, Origin: "https://" + s.name}, nil
}

func (s *fakeSite) CheckCAA(context.Context) error { return s.caa }

type fakeAudit struct{ host.Activity }

func (fakeAudit) Note(auditqueue.Event) {}

type fixture struct {
	signInService
	t     *testing.T
	site  *fakeSite
	phone passkeytest.FakePhone
}

func newFixture(t *testing.T) *fixture {
	w := hosttest.New(t)
	w.Host.Activity = fakeAudit{}
	site := &fakeSite{name: name}
	return &fixture{signInService{&Store{Host: &w.Host, Site: site}}, t, site, passkeytest.New("https://"+name, name)}
}

func (f *fixture) root() context.Context { return caller.As(f.t.Context(), 0) }

func (f *fixture) token(passkey string) []byte {
	link, err := f.Pair(f.root(), &browserv1.PairRequest{Name: passkey})
	if err != nil {
		f.t.Fatal(err)
	}
	_, token, _ := strings.Cut(link.GetLink(), "#pair=")
	return []byte(token)
}

// register and signIn return the bearer, or "".
func (f *fixture) register(phone passkeytest.FakePhone, token []byte) string {
	bearer, _ := f.Register(f.t.Context(), phone.Answer("create", token))
	return bearer.GetToken()
}

func (f *fixture) signIn(credential *browserv1.Credential) string {
	bearer, _ := f.SignIn(f.t.Context(), credential)
	return bearer.GetToken()
}

func (f *fixture) challenge() []byte {
	answer, _ := f.Challenge(f.t.Context(), nil)
	return answer.GetChallenge()
}

func (f *fixture) accepts(bearer string) bool {
	_, ok := f.Check(bearer)
	return ok
}

func TestEachPartOfACredentialIsChecked(t *testing.T) {
	f := newFixture(t)
	f.register(f.phone, f.token("phone"))
	token := f.token("second")
	for what, falsify := range map[string]func(*passkeytest.FakePhone){
		"a page of the ingress's own name": func(p *passkeytest.FakePhone) { p.Origin = "https://hq.help.example" },
		"a page on another port":           func(p *passkeytest.FakePhone) { p.Origin += ":8443" },
		"the parent domain's passkey":      func(p *passkeytest.FakePhone) { p.RelyingParty = "help.example" },
		"no screen lock":                   func(p *passkeytest.FakePhone) { p.Flags = userPresent },
		"nobody present":                   func(p *passkeytest.FakePhone) { p.Flags = userVerified },
	} {
		phone := f.phone
		falsify(&phone)
		if f.signIn(phone.Answer("get", f.challenge())) != "" || f.register(phone, token) != "" {
			t.Errorf("%s is accepted", what)
		}
	}
	thief := passkeytest.New(f.phone.Origin, name)
	thief.ID = f.phone.ID
	good := f.phone.Answer("get", f.challenge())
	bearer := f.signIn(good)
	if !f.accepts(bearer) {
		t.Fatal("the paired phone is refused")
	}
	for what, credential := range map[string]*browserv1.Credential{
		"a replay":            good,
		"another key":         thief.Answer("get", f.challenge()),
		"another ceremony":    f.phone.Answer("create", f.challenge()),
		"a made-up challenge": f.phone.Answer("get", []byte(signToken("", time.Now().Add(time.Hour)))),
	} {
		if f.signIn(credential) != "" {
			t.Errorf("%s is accepted", what)
		}
	}
	if f.accepts("phone."+string(f.challenge())) || f.accepts(strings.Replace(bearer, ".1", ".2", 1)) {
		t.Error("a challenge, or a bearer with a later expiry, passes for a bearer")
	}
	f.site.name = "owner.other.example"
	f.phone.RelyingParty = f.site.name
	f.phone.Origin = "https://" + f.site.name
	if f.accepts(bearer) || f.signIn(f.phone.Answer("get", f.challenge())) != "" {
		t.Error("a passkey works under another name")
	}
}

func TestAnRSAKeySignsIn(t *testing.T) {
	f := newFixture(t)
	f.phone.Key, _ = rsa.GenerateKey(rand.Reader, 2048)
	f.register(f.phone, f.token("windows"))
	if !f.accepts(f.signIn(f.phone.Answer("get", f.challenge()))) {
		t.Error("it is refused")
	}
}

func TestLinksChallengesAndBearersExpire(t *testing.T) {
	f := newFixture(t)
	synctest.Test(t, func(t *testing.T) {
		token := f.token("phone")
		time.Sleep(5 * time.Minute)
		if f.Offered() || f.register(f.phone, token) != "" {
			t.Error("a link works after five minutes")
		}
		token = f.token("phone")
		if f.register(f.phone, nil) != "" {
			t.Error("a phone is paired without the token")
		}
		bearer := f.register(f.phone, token)
		if f.register(f.phone, token) != "" {
			t.Error("a link works twice")
		}
		old := f.challenge()
		time.Sleep(59 * time.Minute)
		if !f.accepts(bearer) || f.signIn(f.phone.Answer("get", old)) != "" {
			t.Error("after 59 minutes the bearer is refused, or a challenge is accepted")
		}
		time.Sleep(time.Minute)
		if f.accepts(bearer) {
			t.Error("a bearer lasts more than an hour")
		}
	})
}

func TestABearerOutlastsARestartButNotItsPasskey(t *testing.T) {
	f := newFixture(t)
	bearer := f.register(f.phone, f.token("phone"))
	f.Store = &Store{Host: f.Host, Site: f.site}
	signIn, ok := f.Check(bearer)
	if _, err := f.Remove(f.root(), &browserv1.RemovePasskeyRequest{Name: "phone"}); !ok || err != nil {
		t.Fatal(ok, err)
	}
	<-signIn.Passkey.SignedOut
	f.Store = &Store{Host: f.Host, Site: f.site}
	f.register(passkeytest.New(f.phone.Origin, name), f.token("phone"))
	if f.accepts(bearer) || f.signIn(f.phone.Answer("get", f.challenge())) != "" {
		t.Error("the removed phone gets in, now that its name is in use again")
	}
}

func TestSigningOutEndsThePasskeysBearersAndTheirSessions(t *testing.T) {
	f := newFixture(t)
	first := f.register(f.phone, f.token("phone"))
	extended := f.signIn(f.phone.Answer("get", f.challenge()))
	tablet := f.register(passkeytest.New(f.phone.Origin, name), f.token("tablet"))
	session, _ := f.Check(first)
	signOut := func(token string) {
		if _, err := f.SignOut(t.Context(), &browserv1.Bearer{Token: token}); err != nil {
			t.Fatal(err)
		}
	}

	for _, wrong := range []string{"", "phone", "phone.1.00", "nobody" + first} {
		signOut(wrong)
	}
	if !f.accepts(first) {
		t.Fatal("a token that is not valid has signed the phone out")
	}

	signOut(extended)
	select {
	case <-session.Passkey.SignedOut:
	default:
		t.Error("the open sessions go on")
	}
	again, _ := f.Check(f.signIn(f.phone.Answer("get", f.challenge())))
	select {
	case <-again.Passkey.SignedOut:
		t.Error("a new sign-in has ended at once")
	default:
	}

	f.Store = &Store{Host: f.Host, Site: f.site}
	if f.accepts(first) || f.accepts(extended) || !f.accepts(tablet) {
		t.Errorf("after a restart, the first bearer works: %t, the second: %t, another passkey's: %t", f.accepts(first), f.accepts(extended), f.accepts(tablet))
	}
}

func TestPairingNeedsTheTechnicianAndTheCAARecord(t *testing.T) {
	f := newFixture(t)
	request := &browserv1.PairRequest{Name: "phone"}
	if _, err := f.Pair(caller.As(t.Context(), hosttest.Technician+1), request); fault.KindOf(err) != fault.Denied {
		t.Errorf("another user gets %v", err)
	}
	f.site.caa = errors.New("there is no CAA record")
	if _, err := f.Pair(f.root(), request); fault.KindOf(err) != fault.Conflict || f.Offered() {
		t.Errorf("without the record: %v", err)
	}
	request.TrustIngress = true
	if link, err := f.Pair(f.root(), request); len(link.GetWarnings()) != 2 {
		t.Errorf("an admin on a controller gets %v, %v", link, err)
	}
}

func TestAFloodOfSignInsIsRefused(t *testing.T) {
	f := newFixture(t)
	synctest.Test(t, func(t *testing.T) {
		f.token("phone")
		path, handler := f.SignInRoute()
		statuses := map[int]int{}
		for range 1000 {
			request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, path+"Challenge", strings.NewReader("{}"))
			request.Header.Set("Content-Type", "application/json")
			answer := httptest.NewRecorder()
			handler.ServeHTTP(answer, request)
			statuses[answer.Code]++
		}
		if statuses[http.StatusOK] != 20 {
			t.Errorf("the answers are %v", statuses)
		}
	})
}

func FuzzCredential(f *testing.F) {
	address := publish.Address{Name: name, Origin: "https://" + name}
	good := passkeytest.New(address.Origin, name).Answer("get", []byte("challenge"))
	other := passkeytest.New(address.Origin, name).Answer("create", nil).GetPublicKey()
	f.Add(good.GetClientData(), good.GetAuthenticatorData(), good.GetSignature())
	f.Add(good.GetClientData(), good.GetAuthenticatorData()[:flagsOffset], []byte{})
	f.Fuzz(func(t *testing.T, client, data, signature []byte) {
		credential := &browserv1.Credential{ClientData: client, AuthenticatorData: data, Signature: signature}
		if answeredChallenge(credential, "webauthn.get", address) != nil && isSignedBy(credential, other) {
			t.Error("a credential passes for one of a key that has never signed it")
		}
	})
}

func TestTheListTellsWhichPasskeysAreSynced(t *testing.T) {
	for flags, want := range map[byte]bool{0b00101: false, 0b01101: true, 0b11101: true} {
		f := newFixture(t)
		check := func(when string) {
			restarted := &Store{Host: f.Host, Site: f.site}
			list, err := restarted.List(f.root(), nil)
			if err != nil {
				t.Fatal(err)
			}
			if got := list.GetPasskeys()[0]; got.Synced == nil || got.GetSynced() != want {
				t.Errorf("with the flags %b, %s: %v", flags, when, got)
			}
		}
		f.phone.Flags = flags
		f.register(f.phone, f.token("phone"))
		check("after pairing")

		f.passkeys[0].Synced = nil // as an earlier version stored it
		f.signIn(f.phone.Answer("get", f.challenge()))
		check("after a sign-in")
	}
}
