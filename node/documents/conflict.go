package documents

import (
	"fmt"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/node/fault"
)

// CheckRevision returns a conflict if ifRevision is set and is not that of inForce, which is nil if
// there is no such document. A Writer calls it. Others do so to refuse a change before they prepare it.
func CheckRevision(kind, name string, inForce *fleetv1.DocumentVersion, ifRevision *uint64) error {
	title := titleOf(kind, name)
	switch {
	case ifRevision == nil, hasRevision(inForce, *ifRevision):
		return nil
	case inForce == nil:
		return fault.New(fault.Conflict, "%s has been removed meanwhile, so nothing was saved", title).
			Try("adding it anew, if it is still wanted").Says(fault.RemovedMeanwhile)
	case *ifRevision == 0 && name != "":
		return fault.New(fault.Conflict, "there is a %s %q already, by %s", strings.ReplaceAll(kind, "-", " "), name, inForce.GetAuthor()).
			Try("another name, or changing that one").Says(fault.ExistsAlready, name)
	case *ifRevision >= document.MinUniqueRevision:
		return Overtaken("%s has changed %s meanwhile", inForce.GetAuthor(), title)
	}
	return Overtaken("%s has changed %s meanwhile: revision %d is in force, not %d", inForce.GetAuthor(), title, inForce.GetRevision(), *ifRevision)
}

// hasRevision reports whether a number is the revision or the unique revision of v. Both are 0 for nil.
func hasRevision(v *fleetv1.DocumentVersion, revision uint64) bool {
	return revision == v.GetRevision() || revision == v.GetUniqueRevision()
}

// Overtaken returns the conflict for a change that would undo what somebody else has changed since it was prepared.
func Overtaken(format string, args ...any) error {
	return fault.New(fault.Conflict, format, args...).Try("again after looking at what has changed").Says(fault.ChangedMeanwhile)
}

// IsOvertaken reports whether err is a conflict that CheckRevision or Overtaken has returned.
func IsOvertaken(err error) bool {
	return err != nil && slices.Contains([]fault.Code{fault.ChangedMeanwhile, fault.RemovedMeanwhile, fault.ExistsAlready}, fault.Of(err).Said.Code)
}

// titleOf names a document in a sentence.
func titleOf(kind, name string) string {
	noun := strings.ReplaceAll(kind, "-", " ")
	if name == "" {
		return fmt.Sprintf("the %s document", noun)
	}
	return fmt.Sprintf("the %s %q", noun, name)
}
