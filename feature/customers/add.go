package customers

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/mesh/identity"
	"warren/node/documents"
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

	code, profile, err := parseAddRequest(req)
	if err != nil {
		return nil, err
	}
	if req.GetReplace() && c.view.Now().Policy.Declares(code) {
		return c.replaceProfile(ctx, code, profile, req)
	}

	a, err := c.planAddition(ctx, code, profile)
	if err != nil {
		return nil, err
	}

	// The client sends the preview's digest back with the real request. That request is refused if
	// its effect would differ from the preview.
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(a.preview)
	if err != nil {
		return nil, err
	}
	digest := sha256.Sum256(encoded)
	a.preview.Shown = hex.EncodeToString(digest[:16])
	switch {
	case req.GetDryRun():
		return a.preview, nil
	case req.GetShown() != "" && req.GetShown() != a.preview.GetShown():
		return nil, fault.New(fault.Conflict, "something has changed in the meantime, and the effect would differ from what was shown").Try("again").
			Says(fault.ChangedSinceShown)
	}
	return a.preview, c.signAddition(ctx, a, key)
}

// replaceProfile replaces the profile of an existing customer. With req.Keep, the settings that the
// request leaves empty stay as they are. Nothing is signed if the profile would not change.
func (c *customers) replaceProfile(ctx context.Context, code string, profile *customerv1.Profile, req *customerv1.AddCustomerRequest) (*customerv1.AddCustomerResponse, error) {
	profiles, err := c.records.Profiles(ctx)
	if err != nil {
		return nil, err
	}

	out := &customerv1.AddCustomerResponse{Code: code, Existed: true}
	_, err = c.editProfile(ctx, code, req.GetDryRun(), func(p *customerv1.Profile) error {
		if p.GetOffboarding() != 0 {
			return fault.New(fault.Conflict, "the customer %s is being offboarded", code).Try("warren customers offboard %s, which completes that", code).
				Says(fault.BeingOffboarded, code)
		}

		before := proto.CloneOf(p)
		if req.GetKeep() {
			proto.Merge(p, req.GetProfile())
		} else {
			p.Reset()
			proto.Merge(p, profile)
		}
		p.Name = cmp.Or(p.GetName(), profile.GetName())
		// A request cannot set the times of offboarding and erasure.
		p.Offboarding = 0
		p.Offboarded = 0
		p.Erased = before.GetErased()
		if err := normalizeProfile(p); err != nil {
			return err
		}

		out.Notes = profileChanges(before, p)
		out.Unchanged = len(out.GetNotes()) == 0
		if out.GetUnchanged() {
			return documents.ErrUnchanged
		}
		return checkNameIsFree(code, p.GetName(), profiles)
	})
	return out, err
}

// profileChanges returns a sentence for each setting that differs.
func profileChanges(before, after *customerv1.Profile) (sentences []string) {
	fields := after.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if from, to := before.ProtoReflect().Get(field), after.ProtoReflect().Get(field); !from.Equal(to) {
			sentences = append(sentences, fmt.Sprintf("The setting %s changes from %q to %q.", strings.ReplaceAll(string(field.Name()), "_", " "), from.String(), to.String()))
		}
	}
	return sentences
}

// maxCodeLength is the limit of a customer's code, in bytes. It leaves room in the names of sites
// and machines, which contain the code.
const maxCodeLength = 32

// parseAddRequest returns the code and the profile that a request asks for. If the request has only a
// code or only a name, the other is derived from it.
func parseAddRequest(req *customerv1.AddCustomerRequest) (code string, profile *customerv1.Profile, _ error) {
	typedCode := strings.TrimSpace(req.GetCode())
	profile = proto.CloneOf(cmp.Or(req.GetProfile(), &customerv1.Profile{}))
	profile.Name = cmp.Or(strings.TrimSpace(profile.GetName()), typedCode)
	profile.Offboarding = 0
	profile.Offboarded = 0
	if err := normalizeProfile(profile); err != nil {
		return "", nil, err
	}

	code = identity.CustomerCode(cmp.Or(typedCode, profile.GetName()))
	hasInvalidCharacters := typedCode != "" && code != strings.ToLower(typedCode)
	if hasInvalidCharacters || len(code) > maxCodeLength {
		example := "acme"
		// A name in another alphabet, such as Cyrillic, gets a code that begins with "site-", which
		// would be a poor example.
		if len(code) <= maxCodeLength && !strings.HasPrefix(code, "site-") {
			example = code
		}
		return "", nil, fault.New(fault.Invalid, "%.80q cannot be a customer's code, which is 1 to %d of a-z, 0-9 and -", cmp.Or(typedCode, code), maxCodeLength).
			Try("warren customers add %s --name NAME; the name can be any text", example).Says(fault.BadCustomerCode, strconv.Itoa(maxCodeLength))
	}
	return code, profile, nil
}

// addition holds everything that has to be signed to add a customer.
type addition struct {
	preview *customerv1.AddCustomerResponse
	// profiles maps customer codes to new profiles. It has more than one only for the first
	// customer, when existing labels become customers too.
	profiles    map[string]*customerv1.Profile
	relabelling relabelling
	// policyText is the new policy. policyRevision is the revision of the policy that it replaces.
	policyText     []byte
	policyRevision uint64
}

// planAddition works out the changes that adding a customer needs, without signing any of them.
func (c *customers) planAddition(ctx context.Context, code string, profile *customerv1.Profile) (*addition, error) {
	now := c.view.Now()
	if now.Policy == nil {
		return nil, fault.New(fault.Unavailable, "this machine cannot read the policy in force").Try("warren status").Says(fault.PolicyUnreadable)
	}

	profiles, err := c.records.Profiles(ctx)
	if err != nil {
		return nil, err
	}
	if now.Policy.Declares(code) {
		return nil, fault.New(fault.Conflict, "there is a customer %s already", code).Try("warren customers set %s, or another code", code).Says(fault.NameInUse, code)
	}
	if err := checkNameIsFree(code, profile.GetName(), profiles); err != nil {
		return nil, err
	}

	a := &addition{
		// First is true if the policy declares no customer yet, and so has no boundaries between
		// customers.
		preview:  &customerv1.AddCustomerResponse{Code: code, First: !now.Policy.HasBoundaries()},
		profiles: map[string]*customerv1.Profile{code: profile},
	}
	if former := profiles[code]; former.GetOffboarded() != 0 {
		a.addNote("The code %s was that of %q, who was offboarded. Reports on %[1]s will include their history.", code, former.GetName())
	}

	codes := []string{code}
	if a.preview.GetFirst() {
		codes, err = c.planFirstCustomer(ctx, now, a)
		if err != nil {
			return nil, err
		}
	}

	_, a.policyRevision = now.Log.Policy()
	a.policyText, err = policyWithCustomers(now, codes)
	if err != nil {
		return nil, fault.New(fault.Conflict, "the policy does not hold with customers: %w", err).
			Try(`warren policy show; add "within": "each" to a test of packets, or "across": true to its grant`).Says(fault.PolicyMistake, err.Error())
	}
	return a, nil
}

// policyWithCustomers returns the text of the policy in force with more customers declared. It fails
// if the policy's own tests would then fail.
func policyWithCustomers(now view.Now, codes []string) ([]byte, error) {
	text, err := policy.AddCustomers(now.PolicyText, codes...)
	if err != nil {
		return nil, err
	}
	parsed, err := policy.Parse(text)
	if err != nil {
		return nil, err
	}

	members, _ := policy.Members(now.Log, time.Now())
	_, err = parsed.Check(members, now.Policy)
	return text, err
}

// signAddition signs all parts of an addition. The policy comes last, so that an addition that was
// interrupted can be repeated.
func (c *customers) signAddition(ctx context.Context, a *addition, key ed25519.PrivateKey) error {
	for code, profile := range a.profiles {
		if err := c.addProfile(ctx, code, profile); err != nil {
			return err
		}
	}
	if err := a.relabelling.signSources(ctx, c.documents); err != nil {
		return err
	}
	if _, err := c.records.Amend(ctx, key, func(view.Now) (records.Amendment, error) { return a.relabelling.records, nil }); err != nil {
		return err
	}
	_, err := c.records.ReplacePolicy(ctx, key, a.policyText, a.policyRevision)
	return err
}

// maxAdditionDuration is how long the steps of an addition may take. An older profile whose
// customer the policy does not declare is left over from an interrupted addition.
const maxAdditionDuration = time.Minute

// addProfile signs a new customer's profile. It fails if another admin is adding the same code with
// a different profile.
func (c *customers) addProfile(ctx context.Context, code string, profile *customerv1.Profile) error {
	w, err := c.documents.NewWriter(ctx, document.Draft{Kind: document.Customer, Name: code, Customer: code})
	if err != nil {
		return err
	}

	_, err = w.Edit(ctx, func(old *fleetv1.DocumentVersion) (err error) {
		before := &customerv1.Profile{}
		_ = proto.Unmarshal(old.GetBody(), before) // an unreadable profile counts as empty
		next := proto.CloneOf(profile)
		// Keep the erasure time of a former customer with this code, because a controller that has
		// been down may still have to carry out that erasure.
		next.Erased = before.GetErased()

		isBeingAdded := before.GetOffboarding() == 0 && time.Since(time.UnixMilli(old.GetTime())) < maxAdditionDuration
		if isBeingAdded && old.GetAuthor() != w.Author.Name && !proto.Equal(before, next) {
			return documents.Overtaken("%s has just added a customer %s", old.GetAuthor(), code)
		}
		w.Draft.Body, err = proto.Marshal(next)
		return err
	})
	return err
}
