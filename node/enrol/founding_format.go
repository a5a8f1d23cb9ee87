package enrol

import (
	"bytes"
	"crypto/rand"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// formatMark begins the nonce of a genesis, and one byte with the founder's format follows it. A field
// of its own would keep older members from reading the genesis.
const formatMark = "fmt:"

// newNonce returns the 16 bytes that keep two meshes from sharing an ID.
func newNonce() []byte {
	random := make([]byte, 11)
	_, _ = rand.Read(random) // never fails
	return append(append([]byte(formatMark), command.Newest), random...)
}

// FoundingFormat returns the newest format of commands that a mesh's founder knew, or 0 if that was
// before format 19. A default that an upgrade must not change goes by it.
func FoundingFormat(log *trust.Log) uint32 {
	var first warrenv1.Entry
	for statement := range log.Stream(0) {
		_ = identity.Decode(statement, identity.TypeEntry, &first) // the log has verified it
		break
	}

	rest, isMarked := bytes.CutPrefix(first.GetGenesis().GetNonce(), []byte(formatMark))
	if !isMarked {
		return 0
	}
	return uint32(rest[0])
}
