package secrets

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cloudflare/circl/secretsharing"

	"warren/mesh/identity"
	"warren/node/fault"
)

// A share is passed as the text "share:SECRET:FROM:TO:VERSION:BOX". Only the box is sealed, to the
// recipient. The other parts serve to say whose share is wrong, and why.
const shareParts = 6

// opening is one reader's work with one secret.
type opening struct {
	sealed
	key ed25519.PrivateKey
	// names are those of the readers, in their order.
	names []string
}

func (s sealed) version() string { return s.purpose()[len(s.purpose())-8:] }

// own gives the reader's place and share.
func (o opening) own() (place int, raw []byte, err error) {
	if place = o.place(o.key[ed25519.SeedSize:]); place < 0 {
		return 0, nil, fault.New(fault.Denied, "secret %q is not sealed to you", o.name).Try("ask %s", fault.FirstNames(o.names))
	}
	if raw, err = unseal(o.key, o.purpose(), o.GetShares()[place]); err != nil {
		return 0, nil, o.damaged()
	}
	return place, raw, nil
}

func (o opening) damaged() error {
	return fault.New(fault.Conflict, "secret %q cannot be opened: %w", o.name, errDamaged).Try("ask its author to enter it again with warren secrets set %s", o.name)
}

// pass seals the reader's share to the reader at another place.
func (o opening) pass(to int) (string, error) {
	from, raw, err := o.own()
	if err != nil {
		return "", err
	}
	return o.shareText(from, to, raw)
}

func (o opening) shareText(from, to int, raw []byte) (string, error) {
	box, err := identity.Seal(o.GetReaders()[to], o.purpose()+" passed", raw)
	return fmt.Sprintf("share:%s:%s:%s:%s:%s", o.name, o.names[from], o.names[to], o.version(), base64.RawURLEncoding.EncodeToString(box)), err
}

// receive reads a share that was passed to the reader at the place self.
func (o opening) receive(text string, self int) (from int, share secretsharing.Share, _ error) {
	parts := strings.Split(strings.Join(strings.Fields(text), ""), ":") // mail programs break long lines
	if len(parts) < 3 || parts[0] != "share" || !identity.ValidName(parts[2]) {
		return 0, share, fault.New(fault.Invalid, "one of the shares is not a share").Try(`the whole line that warren secrets share printed, from "share:" on`)
	}
	parts = append(parts, make([]string, shareParts)...)
	secret := parts[1]
	holder := parts[2]
	to := parts[3]
	version := parts[4]
	wrong := func(why string, args ...any) error {
		return fault.New(fault.Invalid, "the share of %s %s", holder, fmt.Sprintf(why, args...)).
			Try("ask %s to run: warren secrets share %s --to %s", holder, o.name, o.names[self])
	}
	box, _ := base64.RawURLEncoding.DecodeString(parts[5]) // what is not base64 does not unseal
	raw, err := unseal(o.key, o.purpose()+" passed", box)
	switch from = slices.Index(o.names, holder); {
	case secret != o.name:
		return 0, share, wrong("is for the secret %.70q", secret)
	case from < 0:
		return 0, share, fault.New(fault.Invalid, "%s holds no share of %q", holder, o.name).Try("ask %s", fault.FirstNames(o.names))
	case len(box) > 0 && to != o.names[self]:
		return 0, share, wrong("was made for %.70q", to)
	case len(box) > 0 && version != o.version():
		return 0, share, wrong("is for another version of the secret than this machine has")
	case err != nil:
		return 0, share, wrong("is damaged or incomplete")
	}
	share, ok := o.verify(from, raw)
	if !ok {
		return 0, share, wrong("is wrong")
	}
	return from, share, nil
}

// password opens the secret with the reader's own share and those that others have passed.
// helpers are the names of those others.
func (o opening) password(passed []string) (password string, helpers []string, _ error) {
	self, raw, err := o.own()
	if err != nil {
		return "", nil, err
	}
	mine, ok := o.verify(self, raw)
	if !ok {
		return "", nil, o.damaged()
	}
	shares := map[int]secretsharing.Share{self: mine}
	for _, text := range passed {
		from, share, err := o.receive(text, self)
		if err != nil {
			return "", nil, err
		}
		if _, repeated := shares[from]; repeated {
			return "", nil, fault.New(fault.Invalid, "the share of %s is given twice", o.names[from]).Try("one share from each holder; your own is used without being given")
		}
		shares[from] = share
		helpers = append(helpers, o.names[from])
	}
	if len(shares) < o.needs() {
		others := slices.Clone(o.names)
		for _, place := range slices.Backward(slices.Sorted(maps.Keys(shares))) {
			others = slices.Delete(others, place, place+1)
		}
		return "", nil, fault.New(fault.Denied, "secret %q needs the shares of %d people, and you have %d", o.name, o.needs(), len(shares)).
			Try("ask %d of %s to run: warren secrets share %s --to %s", o.needs()-len(shares), fault.FirstNames(others), o.name, o.names[self])
	}
	if password, err = o.open(shares); err != nil {
		return "", nil, o.damaged()
	}
	return password, helpers, nil
}
