package secrets

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cloudflare/circl/secretsharing"

	"warren/mesh/identity"
	"warren/node/fault"
)

// shareParts is the number of parts in the text with which one reader passes a share to another:
// "share:SECRET:FROM:TO:VERSION:BOX". Only BOX is sealed, to the recipient. The other parts let an
// error message say whose share is wrong, and why.
const shareParts = 6

// opener opens a secret for one person, the caller, whose private key it holds. A break-glass
// secret also needs the shares that other readers have passed to the caller.
type opener struct {
	sealedSecret
	key ed25519.PrivateKey
	// readerNames holds the names of the secret's readers, in the order of their keys.
	readerNames []string
	// activeReaders holds the names of the readers who still have access. Hints in errors name only
	// these.
	activeReaders []string
	// displayName is the name under which the caller has asked for the secret.
	displayName string
}

// tooFewReadersError returns the error for a secret that its remaining readers cannot open.
func (o opener) tooFewReadersError() error {
	if o.hasRecoverySeal() {
		return fault.New(fault.Denied, "secret %q opens only with the recovery key: too few of its readers are left", o.displayName).
			Try("warren secrets open %s --recovery-key FILE", o.displayName).Says(fault.ReadersGone)
	}
	return fault.New(fault.Denied, "secret %q cannot be opened: too few of its readers are left", o.name).
		Try("reset the password on its system, then warren secrets set %s --reader NAMES --needs N --secret-file FILE", o.name).Says(fault.ReadersGone)
}

// sealVersion returns eight hex digits that change whenever the secret is sealed again.
func (s sealedSecret) sealVersion() string { return s.sealLabel()[len(s.sealLabel())-8:] }

// ownShare returns the caller's index among the readers, and the caller's unsealed share.
func (o opener) ownShare() (index int, raw []byte, err error) {
	publicKey := o.key[ed25519.SeedSize:]
	if index = o.readerIndex(publicKey); index < 0 {
		if len(o.activeReaders) < o.sharesNeeded() {
			return 0, nil, o.tooFewReadersError()
		}
		return 0, nil, fault.New(fault.Denied, "secret %q is not sealed to you", o.name).Try("ask %s", fault.FirstNames(o.activeReaders)).
			Says(fault.NotAReader, fault.FirstNames(o.activeReaders))
	}

	if raw, err = unsealBox(o.key, o.sealLabel(), o.GetShares()[index]); err != nil {
		return 0, nil, o.damagedError()
	}
	return index, raw, nil
}

func (o opener) damagedError() error {
	return fault.New(fault.Conflict, "secret %q cannot be opened: %w", o.name, errDamaged).Try("ask its author to enter it again with warren secrets set %s", o.name).
		Says(fault.SecretDamaged)
}

// passShare returns the caller's share as text, sealed to the reader at the index recipient.
func (o opener) passShare(recipient int) (string, error) {
	sender, raw, err := o.ownShare()
	if err != nil {
		return "", err
	}
	return o.shareText(sender, recipient, raw)
}

func (o opener) shareText(sender, recipient int, raw []byte) (string, error) {
	box, err := identity.Seal(o.GetReaders()[recipient], o.sealLabel()+" passed", raw)
	return fmt.Sprintf("share:%s:%s:%s:%s:%s", o.name, o.readerNames[sender], o.readerNames[recipient], o.sealVersion(), base64.RawURLEncoding.EncodeToString(box)), err
}

// receiveShare parses and verifies the text of a share that was passed to the caller, who is the
// reader at ownIndex. It returns the sender's index and the share.
func (o opener) receiveShare(text string, ownIndex int) (senderIndex int, share secretsharing.Share, _ error) {
	parts := strings.Split(strings.Join(strings.Fields(text), ""), ":") // mail programs break long lines
	if len(parts) < 3 || parts[0] != "share" || !identity.ValidName(parts[2]) {
		return 0, share, fault.New(fault.Invalid, "one of the shares is not a share").Try(`the whole line that warren secrets share printed, from "share:" on`).
			Says(fault.BadShare, "it is not a share")
	}

	// Pad the parts, so that a truncated text still gets a specific error below.
	parts = append(parts, make([]string, shareParts)...)
	secretName := parts[1]
	sender := parts[2]
	recipient := parts[3]
	version := parts[4]

	shareError := func(format string, args ...any) error {
		refusal := fault.New(fault.Invalid, "the share of %s %s", sender, fmt.Sprintf(format, args...)).
			Says(fault.BadShare, "the share of "+sender+" "+fmt.Sprintf(format, args...))
		if !slices.Contains(o.activeReaders, sender) {
			return refusal.Try("warren secrets, which lists the holders")
		}
		return refusal.Try("ask %s to run: warren secrets share %s --to %s", sender, o.name, o.readerNames[ownIndex])
	}

	box, _ := base64.RawURLEncoding.DecodeString(parts[5]) // invalid base64 fails to unseal below
	raw, err := unsealBox(o.key, o.sealLabel()+" passed", box)
	switch senderIndex = slices.Index(o.readerNames, sender); {
	case secretName != o.name:
		return 0, share, shareError("is for the secret %.70q", secretName)
	case senderIndex < 0:
		return 0, share, fault.New(fault.Invalid, "%s holds no share of %q", sender, o.name).Try("ask %s", fault.FirstNames(o.activeReaders)).
			Says(fault.BadShare, sender+" holds no share of it")
	case len(box) > 0 && recipient != o.readerNames[ownIndex]:
		return 0, share, shareError("was made for %.70q", recipient)
	case len(box) > 0 && version != o.sealVersion():
		return 0, share, shareError("is for another version of the secret than this machine has")
	case err != nil:
		return 0, share, shareError("is damaged or incomplete")
	}

	share, ok := o.verifyShare(senderIndex, raw)
	if !ok {
		return 0, share, shareError("is wrong")
	}
	return senderIndex, share, nil
}

// openPassword decrypts the password with the caller's own share and the shares that other readers
// have passed. It also returns the names of those readers.
func (o opener) openPassword(passedShares []string) (password string, senders []string, _ error) {
	ownIndex, raw, err := o.ownShare()
	if err != nil {
		return "", nil, err
	}
	own, ok := o.verifyShare(ownIndex, raw)
	if !ok {
		return "", nil, o.damagedError()
	}

	shares := map[int]secretsharing.Share{ownIndex: own}
	for _, text := range passedShares {
		senderIndex, share, err := o.receiveShare(text, ownIndex)
		if err != nil {
			return "", nil, err
		}
		if _, repeated := shares[senderIndex]; repeated {
			return "", nil, fault.New(fault.Invalid, "the share of %s is given twice", o.readerNames[senderIndex]).Try("one share from each holder; your own is used without being given")
		}
		shares[senderIndex] = share
		senders = append(senders, o.readerNames[senderIndex])
	}

	if len(shares) < o.sharesNeeded() {
		others := slices.DeleteFunc(slices.Clone(o.activeReaders), func(name string) bool {
			return name == o.readerNames[ownIndex] || slices.Contains(senders, name)
		})
		if len(shares)+len(others) < o.sharesNeeded() {
			return "", nil, o.tooFewReadersError()
		}
		return "", nil, fault.New(fault.Denied, "secret %q needs the shares of %d people, and you have %d", o.name, o.sharesNeeded(), len(shares)).
			Try("ask %d of %s to run: warren secrets share %s --to %s", o.sharesNeeded()-len(shares), fault.FirstNames(others), o.name, o.readerNames[ownIndex]).
			Says(fault.TooFewShares, fmt.Sprint(o.sharesNeeded()), strconv.Itoa(len(shares)))
	}

	if password, err = o.openWithShares(shares); err != nil {
		return "", nil, o.damagedError()
	}
	return password, senders, nil
}
