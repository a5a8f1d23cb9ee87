package client

import (
	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
)

// SecretNeeded is the error reason for a request that needs a source's secret. A source is
// something that warren polls without an agent, such as a subnet, a broker or a cloud account.
const SecretNeeded = "secret-needed"

// SourceKinds describes the kinds of sources. It needs no node.
func SourceKinds() []*agentlessv1.Kind { return source.Kinds() }

// SourceKind returns the description of one kind of source, or nil.
func SourceKind(name string) *agentlessv1.Kind { return source.KindOf(name) }
