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

// Binding returns a digest of the ID of a source's secret and of all the fields that decide who
// receives the secret. A sealed secret can be unsealed only for a source with the same binding.
func Binding(s *agentlessv1.Source) string {
	digest := sha256.New()
	fmt.Fprintf(digest, "%q %x %q %q", s.GetId(), s.GetSecret().GetId(), s.GetKind(), s.GetTarget())
	// A delegated source is one that its customer's managers may change. That is part of the
	// digest, so that a manager cannot copy the sealed secret of an admin's source.
	if s.GetDelegated() {
		fmt.Fprintf(digest, " delegated to %q", s.GetCustomer())
	}
	// BindsSecret marks the options that decide who receives the secret.
	for _, name := range slices.Sorted(maps.Keys(s.GetOptions())) {
		if OptionOf(KindOf(s.GetKind()), name).GetBindsSecret() {
			fmt.Fprintf(digest, " %q=%q", name, s.GetOptions()[name])
		}
	}
	return fmt.Sprintf("warren source secret %x", digest.Sum(nil))
}

// Seal encrypts the secret of a source to one poller's node key.
func Seal(s *agentlessv1.Source, poller ed25519.PublicKey, secret []byte) ([]byte, error) {
	return identity.Seal(poller, Binding(s), secret)
}

// Unseal decrypts a secret that Seal has encrypted to this machine's key.
func Unseal(s *agentlessv1.Source, key identity.NodeKey, sealed []byte) ([]byte, error) {
	return key.Unseal(Binding(s), sealed)
}
