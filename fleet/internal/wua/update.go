package wua

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Update is what IUpdate2 tells of one.
type Update struct {
	// ID is a GUID.
	ID, Title string
	// Articles are numbers in Microsoft's knowledge base, Categories are GUIDs.
	Articles, Categories []string
	// Severity is the MSRC's rating, and empty for most that are not for security.
	Severity string
	// Optional updates are previews and the like, which people have to ask for.
	Optional bool
	// Staged ones are installed, but for a reboot.
	Staged bool
	// Licensed ones have terms that nobody has accepted yet.
	Licensed  bool
	Removable bool
}

// The classifications of WSUS.
const (
	SecurityUpdates = "0fa1201d-4330-4fa8-8ae9-b877473b6441"
	Upgrades        = "3689bdc8-b205-4af4-8d4a-a63924c5e9d5"
)

func (u Update) in(category string) bool {
	return slices.ContainsFunc(u.Categories, func(id string) bool { return strings.EqualFold(id, category) })
}

// Feature tells that it is a feature update: another release of Windows.
func (u Update) Feature() bool { return u.in(Upgrades) }

// Name returns the article, such as "KB5034441", or the ID if there is none. An optional feature
// update goes by its ID too. It shares its article with the new release's monthly update, and an
// admin who names that article for a fleet does not mean to upgrade the older machines.
func (u Update) Name() string {
	if len(u.Articles) == 0 || u.Optional && u.Feature() {
		return strings.ToLower(u.ID)
	}
	return "KB" + u.Articles[0]
}

// Security is false for Defender's signatures, which are new several times a day.
func (u Update) Security() bool { return u.in(SecurityUpdates) || u.urgency() != "" }

func (u Update) urgency() string {
	return map[string]string{"low": "low", "moderate": "medium", "important": "high", "critical": "critical"}[strings.ToLower(u.Severity)]
}

// Waits is false for what is not installed unasked, such as another release of Windows.
func (u Update) Waits() bool { return !u.Optional && !u.Staged && !u.Feature() }

// Pending returns the waiting updates in the inventory's form, with the title as the version.
func Pending(all []Update) (out []*fleetv1.PendingUpdate) {
	for _, u := range all {
		if u.Waits() {
			out = append(out, &fleetv1.PendingUpdate{Name: u.Name(), Available: u.Title, Security: u.Security(), Urgency: u.urgency()})
		}
	}
	return out
}

// SearchAll searches for optional updates too, which criteria leave out unless they name
// that deployment action. An older agent refuses it, and is asked for the others alone.
func SearchAll(criteria string, search func(criteria string) ([]Update, error)) ([]Update, error) {
	all, err := search(fmt.Sprintf("(%s and DeploymentAction='Installation') or (%[1]s and DeploymentAction='OptionalInstallation')", criteria))
	if errors.Is(err, errCriteria) {
		return search(criteria)
	}
	return all, err
}

// Error is an HRESULT of the agent.
type Error uint32

const (
	// ErrBusy is WU_E_INSTALL_NOT_ALLOWED.
	ErrBusy Error = 0x80240016
	// ErrDownloadAgain is WU_E_UH_NEEDANOTHERDOWNLOAD: the installation has found out
	// what else it needs, and goes on once that is downloaded.
	ErrDownloadAgain Error = 0x8024200D
	// errCriteria is WU_E_INVALID_CRITERIA.
	errCriteria Error = 0x80240032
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
