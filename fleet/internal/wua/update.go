package wua

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Update describes an update, from the properties of its IUpdate2 object.
type Update struct {
	// ID is a GUID.
	ID, Title string
	// Articles are the numbers of articles in Microsoft's knowledge base. Categories are GUIDs.
	Articles, Categories []string
	// Severity is the rating by Microsoft's Security Response Center. It is empty for most updates
	// that are not for security.
	Severity string
	// Optional is true for previews and similar updates, which people have to ask for.
	Optional bool
	// Staged is true if the update is installed, but needs a reboot to finish.
	Staged bool
	// NeedsLicence is true if the update has licence terms that nobody has accepted yet.
	NeedsLicence bool
	Removable    bool
}

// These are the GUIDs of two WSUS classifications, which appear in Update.Categories.
const (
	SecurityUpdates = "0fa1201d-4330-4fa8-8ae9-b877473b6441"
	Upgrades        = "3689bdc8-b205-4af4-8d4a-a63924c5e9d5"
)

func (u Update) hasCategory(category string) bool {
	return slices.ContainsFunc(u.Categories, func(id string) bool { return strings.EqualFold(id, category) })
}

// IsFeature reports whether u is a feature update, which installs another release of Windows.
func (u Update) IsFeature() bool { return u.hasCategory(Upgrades) }

// Name returns the update's article, such as "KB5034441", or its ID if it has no article.
//
// An optional feature update is named by its ID too, because it shares its article with the new
// release's monthly update. An admin who names that article for a fleet does not mean to upgrade
// the older machines.
func (u Update) Name() string {
	if len(u.Articles) == 0 || u.Optional && u.IsFeature() {
		return strings.ToLower(u.ID)
	}
	return "KB" + u.Articles[0]
}

// IsSecurity reports whether u is a security update. Defender's signatures, which change several
// times a day, do not count.
func (u Update) IsSecurity() bool { return u.hasCategory(SecurityUpdates) || u.urgency() != "" }

// urgency returns the severity in the inventory's terms, or "" if the update has none.
func (u Update) urgency() string {
	return map[string]string{"low": "low", "moderate": "medium", "important": "high", "critical": "critical"}[strings.ToLower(u.Severity)]
}

// IsPending reports whether u is yet to be installed, and would be installed without being asked
// for by name. That excludes optional updates and other releases of Windows.
func (u Update) IsPending() bool { return !u.Optional && !u.Staged && !u.IsFeature() }

// Pending returns the pending updates in the inventory's form, with the title as the version.
func Pending(all []Update) (out []*fleetv1.PendingUpdate) {
	for _, u := range all {
		if u.IsPending() {
			out = append(out, &fleetv1.PendingUpdate{Name: u.Name(), Available: u.Title, Security: u.IsSecurity(), Urgency: u.urgency()})
		}
	}
	return out
}

// SearchAll calls search with criteria that are extended to include optional updates. The agent
// leaves those out unless the criteria name their deployment action. An older agent refuses the
// extended criteria, and is then asked with the original ones.
func SearchAll(criteria string, search func(criteria string) ([]Update, error)) ([]Update, error) {
	all, err := search(fmt.Sprintf("(%s and DeploymentAction='Installation') or (%[1]s and DeploymentAction='OptionalInstallation')", criteria))
	if errors.Is(err, errInvalidCriteria) {
		return search(criteria)
	}
	return all, err
}

// Error is an HRESULT of the agent.
type Error uint32

const (
	// ErrBusy is WU_E_INSTALL_NOT_ALLOWED: another installation is under way, or needs a reboot
	// first.
	ErrBusy Error = 0x80240016
	// ErrDownloadAgain is WU_E_UH_NEEDANOTHERDOWNLOAD: the installation needs further files, and
	// can go on once they are downloaded.
	ErrDownloadAgain Error = 0x8024200D
	// errInvalidCriteria is WU_E_INVALID_CRITERIA.
	errInvalidCriteria Error = 0x80240032
)

func (e Error) Error() string {
	var advice string
	switch e {
	case ErrBusy:
		advice = "another installation is under way, or an earlier one needs a reboot first"
	case ErrDownloadAgain:
		advice = "the update keeps asking for another download; run the job again"
	case 0x80070005, 0x80240044:
		advice = "access is denied; run the job with --user root"
	case 0x80070422, 0x8024001E:
		advice = "its service is disabled or has stopped; enable wuauserv with warren service enable"
	case 0x80070070:
		advice = "the disk is full; make room on it"
	case 0x8024002E, 0x80240025, 0x8024500C:
		advice = "a group policy forbids it; check the machine's settings for Windows Update"
	case 0x8024402C, 0x80240438, 0x8024401C, 0x80244022, 0x80072EE2, 0x80072EE7, 0x80072EFD, 0x80072EFE:
		advice = "its server cannot be reached; check the machine's network, proxy and WSUS address"
	case 0x80240020:
		advice = "the update needs a person at the machine; install it there"
	default:
		advice = "Get-WindowsUpdateLog on the machine says more"
	}
	return fmt.Sprintf("error 0x%08X of Windows Update: %s", uint32(e), advice)
}
