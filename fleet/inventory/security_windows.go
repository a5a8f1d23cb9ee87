package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/windows/registry"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/com"
	"warren/fleet/internal/winsys"
	"warren/fleet/inventory/internal/winfacts"
	"warren/fleet/series"
)

// The registry value AcceptedFirewallValue holds the digest of the firewall rules that an admin has
// accepted. It lies in the key AcceptedFirewallKey of HKEY_LOCAL_MACHINE, which only administrators
// can write.
const (
	AcceptedFirewallKey   = `SOFTWARE\warren`
	AcceptedFirewallValue = "AcceptedFirewall"
)

func (*windowsMachine) acceptedFirewall() string {
	return machineKey(AcceptedFirewallKey).readString(AcceptedFirewallValue)
}

const (
	localFirewallKey  = `SYSTEM\CurrentControlSet\Services\SharedAccess\Parameters\FirewallPolicy`
	policyFirewallKey = `SOFTWARE\Policies\Microsoft\WindowsFirewall`
)

// readFirewall reads Windows Firewall's settings from the registry, since its COM object ignores
// group policy. If Windows Firewall is off, an active third-party firewall is reported instead.
func (w *windowsMachine) readFirewall(_ context.Context, req readRequest) (reading, error) {
	states, err := serviceStates()
	if err != nil {
		return reading{}, err
	}
	service, installed := states["mpssvc"]
	if !installed {
		service, installed = states["MpsSvc"] // before Windows 10, version 1709
	}
	running := service.StateName() == "running"
	switch {
	case !installed:
		return reading{}, unsupportedErrorf("the service of Windows Firewall is not installed")
	case !running && justBooted():
		return reading{}, errors.New("the service of Windows Firewall has not started yet")
	}

	settings, err := readFirewallSettings(machineKey(policyFirewallKey), machineKey(localFirewallKey))
	if err != nil {
		return reading{}, fmt.Errorf("read the firewall's rules: %w", err)
	}
	f, err := settings.Judge(func() ([]string, error) { return com.WithTimeout("firewall profiles", profilesInUse) })
	if err != nil {
		return reading{}, fmt.Errorf("ask which profile of the firewall is in use: %w", err)
	}

	if f.Enabled = f.Enabled && running; !f.Enabled {
		products, err := com.Instances(securityCenter, "FirewallProduct", "displayName", "productState")
		// Any error except a timeout is taken to mean that there is no other firewall.
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return reading{}, err
		}
		if other, _ := winfacts.OtherProduct(products); other.On {
			r := firewallReading(&fleetv1.Firewall{Name: other.Name, Enabled: true}, "", readRequest{}, nil)
			return r, unsupportedErrorf("the firewall is another maker's, which does not show its rules")
		}
	}

	return firewallReading(f, w.acceptedFirewall(), req, settings.Describe), nil
}

// readFirewallSettings reads the profiles and rules from the registry. Group policy overrides
// mobile device management (MDM), and both override the local settings.
func readFirewallSettings(policy, local registryKey) (f winfacts.Firewall, err error) {
	mdm := local.subkey("Mdm")
	// Each pair is a profile's name, and the name of its key in the MDM and local settings.
	for _, profile := range [][2]string{{"Domain", "DomainProfile"}, {"Private", "StandardProfile"}, {"Public", "PublicProfile"}} {
		policyProfile := policy.subkey(profile[0] + "Profile")
		if profile[0] != "Domain" && !policy.subkey("PrivateProfile").exists() && !policy.subkey("PublicProfile").exists() {
			policyProfile = policy.subkey("StandardProfile") // the name in older policy templates
		}

		isOn := func(name string) bool {
			for _, k := range []registryKey{policyProfile, mdm.subkey(profile[1]), local.subkey(profile[1])} {
				if value, ok := k.readNumber(name); ok {
					return value != 0
				}
			}
			// Both settings are on by default.
			return true
		}
		f.Profiles = append(f.Profiles, winfacts.Profile{Name: profile[0], On: isOn("EnableFirewall"), Blocks: isOn("DefaultInboundAction")})
	}

	for _, store := range []registryKey{policy, mdm, local} {
		err := store.subkey("FirewallRules").withOpen(func(opened registry.Key) error {
			names, err := opened.ReadValueNames(0)
			for _, name := range names {
				f.Rules = append(f.Rules, readStringValue(opened, name))
			}
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return f, err
		}
	}
	return f, nil
}

// profilesInUse returns the names of the firewall profiles that apply to the current networks.
func profilesInUse() (names []string, err error) {
	err = com.Do(func() error {
		policy, err := com.Create("HNetCfg.FwPolicy2")
		if err != nil {
			return err
		}
		defer policy.Release()

		types, err := policy.GetProperty("CurrentProfileTypes")
		if err != nil {
			return err
		}
		for bit, name := range []string{"Domain", "Private", "Public"} {
			if types.Val&(1<<bit) != 0 {
				names = append(names, name)
			}
		}
		return ifElse(len(names) == 0, errNoAnswer, nil)
	})
	return names, err
}

// securityCenter is the WMI namespace of the products that have registered with Windows Security.
// Servers lack it.
const securityCenter = `root\SecurityCenter2`

func readWindowsAntivirus(_ context.Context, req readRequest) (reading, error) {
	return readScanners(com.Instances, req)
}

// readScanners reports Defender, or a third-party scanner if one has taken over from Defender.
func readScanners(queryWMI func(namespace, class string, properties ...string) ([]winfacts.Instance, error), req readRequest) (reading, error) {
	const namespace = `root\Microsoft\Windows\Defender`
	var defender *fleetv1.Antivirus
	inCharge := false
	status, defenderErr := queryWMI(namespace, "MSFT_MpComputerStatus", "AMRunningMode", "AntivirusEnabled", "RealTimeProtectionEnabled", "AntivirusSignatureLastUpdated")
	if len(status) > 0 {
		defender, inCharge = winfacts.Defender(status[0])
	}

	// If Defender is not in charge, look for another scanner. Without one, find out whether
	// Defender is missing, stopped or just unreadable.
	if !inCharge {
		products, err := queryWMI(securityCenter, "AntiVirusProduct", "displayName", "instanceGuid", "productState")
		// Another scanner takes precedence. Without one, a timeout or an unreadable list of
		// scanners leaves the answer unknown. A missing WMI class of Defender means that the
		// machine has no scanner at all. A stopped Defender is reported with its last known
		// signatures, except just after a boot, when it may not have started yet.
		switch other, installed := winfacts.OtherProduct(products); {
		case installed:
			return otherScannerReading(other, req)
		case errors.Is(defenderErr, os.ErrDeadlineExceeded):
			return reading{}, defenderErr
		case errors.Is(err, fs.ErrNotExist):
			return reading{}, unsupportedErrorf("Defender is not active, and this Windows does not list other scanners")
		case err != nil:
			return reading{}, err
		case errors.Is(defenderErr, fs.ErrNotExist):
			return newReading(&fleetv1.Inventory{}, newFactSet("virus")), nil
		case com.Code(defenderErr) == defenderStopped && !justBooted():
			defender = &fleetv1.Antivirus{Name: "Microsoft Defender", SignaturesTime: req.last.Part.GetAntivirus().GetSignaturesTime()}
		case defender == nil:
			return reading{}, cmp.Or(defenderErr, errNoAnswer)
		}
	}

	r := newReading(&fleetv1.Inventory{Antivirus: defender})
	// If the signatures are missing, their age keeps growing. It counts from the last known
	// signatures, or else from the first reading.
	r.SavedTimes = map[string]time.Time{"signatures": ifElse(defender.SignaturesTime > 0, time.UnixMilli(defender.SignaturesTime), cmp.Or(req.last.SavedTimes["signatures"], req.now))}
	r.Gauges = []gauge{{Name: series.VirusSignaturesAge, Time: r.SavedTimes["signatures"]}}
	if !inCharge {
		return r, unsupportedErrorf("Defender is switched off, and looks for no viruses")
	}

	// Collect the findings of Defender and of warren's scan jobs.
	detections, err := queryWMI(namespace, "MSFT_MpThreatDetection", "ThreatID", "ThreatStatusID", "InitialDetectionTime", "Resources")
	var threats []winfacts.Instance
	if len(detections) > 0 {
		threats, err = queryWMI(namespace, "MSFT_MpThreat", "ThreatID", "ThreatName", "IsActive")
	}
	if err != nil {
		return reading{}, err
	}
	findings, err := addScanFindings(winfacts.Findings(detections, threats, req.now.Add(-recentPeriod)), winsys.ScanLog(), req.now)
	if err != nil {
		return reading{}, err
	}

	infected := newFactSet("virus")
	for _, f := range findings {
		infected.values[f.GetPath()] = f.GetSignature()
	}
	defender.Findings = findings[:min(len(findings), maxFindings)]
	r.facts = []factSet{infected}
	r.Gauges = append(r.Gauges, countGauge(series.VirusFindings, len(findings)))
	return r, nil
}

// defenderStopped is the error code of Defender's WMI classes while its service is not running.
const defenderStopped = 0x800106ba

// otherScannerReading returns the reading for a third-party scanner. The age of its signatures
// counts from the last reading at which they were up to date.
func otherScannerReading(p winfacts.Product, req readRequest) (reading, error) {
	r := newReading(&fleetv1.Inventory{Antivirus: &fleetv1.Antivirus{Name: p.Name, Running: p.On, SignaturesCurrent: &p.Current}})
	r.SavedTimes = map[string]time.Time{"signatures": ifElse(p.Current, req.now, cmp.Or(req.last.SavedTimes["signatures"], req.now))}
	r.Gauges = []gauge{{Name: series.VirusSignaturesAge, Time: r.SavedTimes["signatures"]}}
	return r, unsupportedErrorf("the scanner is another maker's, which does not tell what it finds")
}
