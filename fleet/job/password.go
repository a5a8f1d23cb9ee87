package job

import (
	"cmp"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/mesh/identity"
)

// A job that changes a sensor's settings can contain passwords, but controllers store the job and
// other technicians may read it. So the passwords are sealed (encrypted) to the sensor's pollers,
// the machines that can send it commands.

// PasswordsOption, followed by a poller's NodeID, is the name of an option of the SensorSet action.
// Its value holds the settings that are passwords: a Secrets message, sealed to that poller, in
// base64.
const PasswordsOption = "passwords."

// hiddenPassword replaces a password in the arguments of SensorSet.
const hiddenPassword = "[secret]"

// Passwords says which settings of a SensorSet action are passwords, which only pollers may read.
type Passwords struct {
	// Keys are the names of those settings, in lower case.
	Keys []string
	// Pollers are the node keys to which the passwords are sealed.
	Pollers []ed25519.PublicKey
}

// AreIn reports whether an action, which may be nil, sets any of the passwords.
func (p Passwords) AreIn(a *jobv1.Action) bool { return slices.ContainsFunc(a.GetArgs(), p.isSetBy) }

func (p Passwords) isSetBy(arg string) bool {
	key, value, _ := strings.Cut(arg, "=")
	return value != "" && slices.Contains(p.Keys, strings.ToLower(key))
}

// sealIntoOptions removes the passwords from the action's arguments, and stores them in its
// options, sealed once for each poller.
func (p Passwords) sealIntoOptions(a *jobv1.Action, purpose string) error {
	passwords := map[string]string{}
	for i, arg := range a.GetArgs() {
		if p.isSetBy(arg) {
			key, value, _ := strings.Cut(arg, "=")
			passwords[key] = value
			a.Args[i] = key + "=" + hiddenPassword
		}
	}

	if len(passwords) == 0 {
		return nil
	}
	if len(p.Pollers) == 0 {
		return invalidf("the sensor has no poller to which its password could be sealed")
	}

	encoded, err := proto.Marshal(&jobv1.Secrets{Values: passwords})
	if err != nil {
		return invalidf("a password is not UTF-8")
	}

	a.Options = map[string]string{}
	for _, poller := range p.Pollers {
		sealed, err := identity.Seal(poller, purpose, encoded)
		if err != nil {
			return err
		}
		a.Options[PasswordsOption+identity.NodeIDOf(poller).String()] = base64.StdEncoding.EncodeToString(sealed)
	}
	return nil
}

// ErrPasswordSealed means that a job's passwords cannot be unsealed, because another author has
// signed the job again or because it has reached a different poller.
var ErrPasswordSealed = errors.New("the job has a password that this poller cannot unseal")

// PolledArgs returns the arguments of the job's action, with the passwords unsealed by key and put
// back in place.
func (j Accepted) PolledArgs(key identity.NodeKey) ([]string, error) {
	a := j.Work.GetAction()
	if a.GetName() != SensorSet || len(a.GetOptions()) == 0 {
		return a.GetArgs(), nil
	}

	sealed, err := base64.StdEncoding.DecodeString(a.GetOptions()[PasswordsOption+key.ID().String()])
	if err != nil {
		return nil, ErrPasswordSealed
	}
	encoded, err := key.Unseal(sealPurpose(j.Manifest), sealed)
	passwords := &jobv1.Secrets{}
	if err != nil || proto.Unmarshal(encoded, passwords) != nil {
		return nil, ErrPasswordSealed
	}

	var args []string
	for _, arg := range a.GetArgs() {
		setting, value, _ := strings.Cut(arg, "=")
		args = append(args, setting+"="+cmp.Or(passwords.GetValues()[setting], value))
	}
	return args, nil
}
