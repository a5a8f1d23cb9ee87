package secrets

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/cloudflare/circl/secretsharing"

	"warren/mesh/identity"
	"warren/node/fault"
)

// shareParts is the number of parts in the text "share:SECRET:FROM:TO:VERSION:BOX", as which a
// share is passed. Only the box is sealed, to the recipient. The other parts serve to say whose
// share is wrong, and why.
const shareParts = 6

// opener is a secret together with the private key of the person who works with it, who is called
// the reader here.
type opener struct {
	sealed
	key ed25519.PrivateKey
	// readerNames are the names of the secret's readers, in their order.
	readerNames []string
	// activeReaders are the names of those who still have access. Hints name no others.
	activeReaders []string
	// title is the name under which the caller has asked for it.
	title string
}

// lostError is for a secret that its remaining readers cannot open.
func (o opener) lostError() error {
	if o.hasRecoverySeal() {
		return fault.New(fault.Denied, "secret %q opens only with the recovery key: too few of its readers are left", o.title).
			Try("warren secrets open %s --recovery-key FILE", o.title)
	}
	return fault.New(fault.Denied, "secret %q cannot be opened: too few of its readers are left", o.name).
		Try("reset the password on its system, then warren secrets set %s --reader NAMES --needs N --secret-file FILE", o.name)
}

// version returns eight hex digits that change whenever the secret is sealed again.
func (s sealed) version() string { return s.purpose()[len(s.purpose())-8:] }

// ownShare returns the reader's index among the readers, and the reader's unsealed share.
func (o opener) ownShare() (index int, raw []byte, err error) {
	publicKey := o.key[ed25519.SeedSize:]
	if index = o.readerIndex(publicKey); index < 0 {
		if len(o.activeReaders) < o.sharesNeeded() {
			return 0, nil, o.lostError()
		}
		return 0, nil, fault.New(fault.Denied, "secret %q is not sealed to you", o.name).Try("ask %s", fault.FirstNames(o.activeReaders))
	}
	if raw, err = unseal(o.key, o.purpose(), o.GetShares()[index]); err != nil {
		return 0, nil, o.damagedError()
	}
	return index, raw, nil
}

func (o opener) damagedError() error {
	return fault.New(fault.Conflict, "secret %q cannot be opened: %w", o.name, errDamaged).Try("ask its author to enter it again with warren secrets set %s", o.name)
}

// passShare returns the reader's share as a text that is sealed to the reader with the index to.
func (o opener) passShare(to int) (string, error) {
	from, raw, err := o.ownShare()
	if err != nil {
		return "", err
	}
	return o.shareText(from, to, raw)
}

func (o opener) shareText(from, to int, raw []byte) (string, error) {
	box, err := identity.Seal(o.GetReaders()[to], o.purpose()+" passed", raw)
	return fmt.Sprintf("share:%s:%s:%s:%s:%s", o.name, o.readerNames[from], o.readerNames[to], o.version(), base64.RawURLEncoding.EncodeToString(box)), err
}

// receiveShare reads and verifies a share that was passed to the reader with the index self. It
// also returns the index of the sender.
func (o opener) receiveShare(text string, self int) (from int, share secretsharing.Share, _ error) {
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
		refusal := fault.New(fault.Invalid, "the share of %s %s", holder, fmt.Sprintf(why, args...))
		if !slices.Contains(o.activeReaders, holder) {
			return refusal.Try("warren secrets, which lists the holders")
		}
		return refusal.Try("ask %s to run: warren secrets share %s --to %s", holder, o.name, o.readerNames[self])
	}
	box, _ := base64.RawURLEncoding.DecodeString(parts[5]) // a text that is not base64 fails to unseal below
	raw, err := unseal(o.key, o.purpose()+" passed", box)
	switch from = slices.Index(o.readerNames, holder); {
	case secret != o.name:
		return 0, share, wrong("is for the secret %.70q", secret)
	case from < 0:
		return 0, share, fault.New(fault.Invalid, "%s holds no share of %q", holder, o.name).Try("ask %s", fault.FirstNames(o.activeReaders))
	case len(box) > 0 && to != o.readerNames[self]:
		return 0, share, wrong("was made for %.70q", to)
	case len(box) > 0 && version != o.version():
		return 0, share, wrong("is for another version of the secret than this machine has")
	case err != nil:
		return 0, share, wrong("is damaged or incomplete")
	}
	share, ok := o.verifyShare(from, raw)
	if !ok {
		return 0, share, wrong("is wrong")
	}
	return from, share, nil
}

// password opens the secret with the reader's own share and the shares that others have passed.
// helpers are the names of those others.
func (o opener) password(passed []string) (password string, helpers []string, _ error) {
	self, raw, err := o.ownShare()
	if err != nil {
		return "", nil, err
	}
	mine, ok := o.verifyShare(self, raw)
	if !ok {
		return "", nil, o.damagedError()
	}
	shares := map[int]secretsharing.Share{self: mine}
	for _, text := range passed {
		from, share, err := o.receiveShare(text, self)
		if err != nil {
			return "", nil, err
		}
		if _, repeated := shares[from]; repeated {
			return "", nil, fault.New(fault.Invalid, "the share of %s is given twice", o.readerNames[from]).Try("one share from each holder; your own is used without being given")
		}
		shares[from] = share
		helpers = append(helpers, o.readerNames[from])
	}
	if len(shares) < o.sharesNeeded() {
		others := slices.DeleteFunc(slices.Clone(o.activeReaders), func(name string) bool {
			return name == o.readerNames[self] || slices.Contains(helpers, name)
		})
		if len(shares)+len(others) < o.sharesNeeded() {
			return "", nil, o.lostError()
		}
		return "", nil, fault.New(fault.Denied, "secret %q needs the shares of %d people, and you have %d", o.name, o.sharesNeeded(), len(shares)).
			Try("ask %d of %s to run: warren secrets share %s --to %s", o.sharesNeeded()-len(shares), fault.FirstNames(others), o.name, o.readerNames[self])
	}
	if password, err = o.open(shares); err != nil {
		return "", nil, o.damagedError()
	}
	return password, helpers, nil
}
