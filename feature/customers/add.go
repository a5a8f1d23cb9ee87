package customers

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/policy"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/records"
	"warren/node/view"
)

// Add implements CustomerService.
func (s service) Add(ctx context.Context, req *customerv1.AddCustomerRequest) (*customerv1.AddCustomerResponse, error) {
	c := s.customers
	_, key, err := c.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	code, profile, err := wanted(req)
	if err != nil {
		return nil, err
	}
	if err := c.records.Gate(ctx, "customers can be added"); err != nil {
		return nil, err
	}
	a, err := c.draft(ctx, code, profile)
	if err != nil {
		return nil, err
	}
	shown, err := proto.MarshalOptions{Deterministic: true}.Marshal(a.preview)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(shown)
	a.preview.Shown = hex.EncodeToString(sum[:16])
	switch {
	case req.GetDryRun():
		return a.preview, nil
	case req.GetShown() != "" && req.GetShown() != a.preview.GetShown():
		return nil, fault.New(fault.Conflict, "something has changed in the meantime, and the effect would differ from what was shown").Try("again")
	}
	return a.preview, c.carryOut(ctx, a, key)
}

// wanted gives the code and the profile that a request asks for.
func wanted(req *customerv1.AddCustomerRequest) (string, *customerv1.Profile, error) {
	typed, p := strings.TrimSpace(req.GetCode()), proto.CloneOf(cmp.Or(req.GetProfile(), &customerv1.Profile{}))
	p.Name = cmp.Or(strings.TrimSpace(p.GetName()), typed)
	p.Offboarding = 0
	p.Offboarded = 0
	if err := tidy(p); err != nil {
		return "", nil, err
	}
	code := identity.CustomerCode(cmp.Or(typed, p.GetName()))
	if typed != "" && code != strings.ToLower(typed) || len(code) > maxCode {
		example := "acme"
		if len(code) <= maxCode && !strings.HasPrefix(code, "site-") { // as the codes of other scripts begin
			example = code
		}
		return "", nil, fault.New(fault.Invalid, "%.80q cannot be a customer's code, which is 1 to %d of a-z, 0-9 and -", cmp.Or(typed, code), maxCode).
			Try("warren customers add %s --name NAME; the name can be any text", example)
	}
	return code, p, nil
}

// maxCode leaves room for the names of sites and machines, which a code becomes part of.
const maxCode = 32

// addition is all that adding a customer signs.
type addition struct {
	preview  *customerv1.AddCustomerResponse
	profiles map[string]*customerv1.Profile
	moves    moves
	// text is the policy in place of revision.
	text     []byte
	revision uint64
}

func (c *customers) draft(ctx context.Context, code string, profile *customerv1.Profile) (*addition, error) {
	now := c.view.Now()
	if now.Policy == nil {
		return nil, fault.New(fault.Unavailable, "this machine cannot read the policy in force").Try("warren status")
	}
	profiles, err := c.records.Profiles(ctx)
	if err != nil {
		return nil, err
	}
	if now.Policy.Declares(code) {
		return nil, fault.New(fault.Conflict, "there is a customer %s already", code).Try("warren customers set %s, or another code", code)
	}
	if err := unique(code, profile.GetName(), profiles); err != nil {
		return nil, err
	}
	a := &addition{
		preview:  &customerv1.AddCustomerResponse{Code: code, First: !now.Policy.HasBoundaries()},
		profiles: map[string]*customerv1.Profile{code: profile},
	}
	if former := profiles[code]; former.GetOffboarded() != 0 {
		a.note("The code %s was that of %q, who was offboarded. Reports on %[1]s will include their history.", code, former.GetName())
	}
	codes := []string{code}
	if a.preview.GetFirst() {
		if codes, err = c.carryOver(ctx, now, a); err != nil {
			return nil, err
		}
	}
	_, a.revision = now.Log.Policy()
	if a.text, err = policy.AddCustomers(now.PolicyText, codes...); err == nil {
		err = check(a.text, now)
	}
	if err != nil {
		return nil, fault.New(fault.Conflict, "the policy does not hold with customers: %w", err).
			Try(`warren policy show; add "within": "each" to a test of packets, or "across": true to its grant`)
	}
	return a, nil
}

// check runs the tests of a policy's text.
func check(text []byte, now view.Now) error {
	p, err := policy.Parse(text)
	if err != nil {
		return err
	}
	members, _ := policy.Members(now.Log, time.Now())
	return p.Check(members)
}

// carryOut signs the policy last, so that an addition that was interrupted can be repeated.
func (c *customers) carryOut(ctx context.Context, a *addition, key ed25519.PrivateKey) error {
	for code, p := range a.profiles {
		if err := c.saveOnceRaised(ctx, code, p); err != nil {
			return err
		}
	}
	if err := a.moves.signSources(ctx, c.documents); err != nil {
		return err
	}
	if _, err := c.records.Amend(ctx, key, func(view.Now) (records.Amendment, error) { return a.moves.records, nil }); err != nil {
		return err
	}
	_, err := c.records.ReplacePolicy(ctx, key, a.text, a.revision)
	return err
}

// saveOnceRaised is save with patience for a leader that has yet to raise the format, which it
// does some seconds after the last controller was upgraded.
func (c *customers) saveOnceRaised(ctx context.Context, code string, p *customerv1.Profile) error {
	const tries = 20
	for try := 1; ; try++ {
		err := c.save(ctx, code, p)
		if err == nil || fault.Of(err).Reason != "early" || try == tries || !retry.Pause(ctx, time.Second/2) {
			return err
		}
	}
}
