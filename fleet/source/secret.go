package source

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/mesh/identity"
)

// Binding names the secret of a source together with all that decides who gets to see it.
// A sealed secret opens only for a source with the same binding.
func Binding(s *agentlessv1.Source) string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q %x %q %q", s.GetId(), s.GetSecret().GetId(), s.GetKind(), s.GetTarget())
	if s.GetDelegated() { // so that a manager cannot copy the sealed secret of an admin's source
		fmt.Fprintf(sum, " delegated to %q", s.GetCustomer())
	}
	for _, name := range slices.Sorted(maps.Keys(s.GetOptions())) {
		if OptionOf(KindOf(s.GetKind()), name).GetBindsSecret() {
			fmt.Fprintf(sum, " %q=%q", name, s.GetOptions()[name])
		}
	}
	return fmt.Sprintf("warren source secret %x", sum.Sum(nil))
}

// Seal encrypts the secret of a source to one poller's node key.
func Seal(s *agentlessv1.Source, poller ed25519.PublicKey, secret []byte) ([]byte, error) {
	return identity.Seal(poller, Binding(s), secret)
}

// Unseal opens what Seal has given for this machine.
func Unseal(s *agentlessv1.Source, key identity.NodeKey, sealed []byte) ([]byte, error) {
	return key.Unseal(Binding(s), sealed)
}
