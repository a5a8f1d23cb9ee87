package action

import (
	"context"
	"fmt"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory"
	"warren/fleet/job"
	"warren/fleet/posture"
)

// applyRemedy fixes the problem that the posture check with the given id has found. In a domain, a
// group policy may revert the fix.
func (m machine) applyRemedy(ctx context.Context, _ job.Call, id string, _ *fleetv1.Inventory) (err error) {
	switch id {
	case posture.VirusSignatures:
		return m.fetchSignatures(ctx)
	case posture.PasswordRules:
		err = requireLongPasswords()
	case posture.ScreenLock:
		err = enforceScreenLock()
	}
	if err != nil {
		return fmt.Errorf("%w; try again as root", err)
	}
	return nil
}

func (m machine) fetchSignatures(ctx context.Context) error {
	cmd := m.defenderCommand(ctx, "-SignatureUpdate")
	if cmd == nil {
		return errNoDefender
	}

	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("no signatures were fetched (%w): %.300s; check that Defender is on and reaches its update source",
			err, maskUnprintable(strings.Join(strings.Fields(string(out)), " ")))
	}
	return nil
}

// requireLongPasswords sets the minimum length for new passwords of local accounts.
func requireLongPasswords() error {
	const minLengthLevel = 1001 // USER_MODALS_INFO_1001
	length := uint32(posture.MinPasswordLength)
	status, _, _ := windows.NewLazySystemDLL("netapi32.dll").NewProc("NetUserModalsSet").Call(0, minLengthLevel, uintptr(unsafe.Pointer(&length)), 0)
	if uint32(status) != 0 {
		return fmt.Errorf("set the least length of passwords: %w", windows.Errno(uint32(status)))
	}
	return nil
}

// enforceScreenLock sets the policy "Interactive logon: Machine inactivity limit".
func enforceScreenLock() error {
	return setMachineValue(`SOFTWARE\Microsoft\Windows\CurrentVersion\Policies\System`, func(key registry.Key) error {
		return key.SetDWordValue("InactivityTimeoutSecs", uint32(posture.MaxIdle.Seconds()))
	})
}

func (machine) setAcceptedFirewall(digest string) error {
	return setMachineValue(inventory.AcceptedFirewallKey, func(key registry.Key) error {
		return key.SetStringValue(inventory.AcceptedFirewallValue, digest)
	})
}

func setMachineValue(path string, set func(registry.Key) error) error {
	key, _, err := registry.CreateKey(registry.LOCAL_MACHINE, path, registry.SET_VALUE)
	if err == nil {
		defer key.Close()
		err = set(key)
	}
	if err != nil {
		return fmt.Errorf(`write HKLM\%s: %w`, path, err)
	}
	return nil
}
