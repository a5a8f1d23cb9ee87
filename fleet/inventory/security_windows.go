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

// The digest of the firewall rules that somebody has accepted is the string
// AcceptedFirewallValue in this key of HKEY_LOCAL_MACHINE, which only administrators can write.
const (
	AcceptedFirewallKey   = `SOFTWARE\warren`
	AcceptedFirewallValue = "AcceptedFirewall"
)

func (*windowsMachine) acceptedFirewall() string {
	return machineKey(AcceptedFirewallKey).text(AcceptedFirewallValue)
}

const (
	localFirewall  = `SYSTEM\CurrentControlSet\Services\SharedAccess\Parameters\FirewallPolicy`
	policyFirewall = `SOFTWARE\Policies\Microsoft\WindowsFirewall`
)

// firewall reads the registry, since the firewall's COM object ignores group policy.
// Where Windows Firewall is off, another maker's counts.
func (w *windowsMachine) firewall(_ context.Context, req request) (reading, error) {
	states, err := serviceStates()
	if err != nil {
		return reading{}, err
	}
	service, installed := states["mpssvc"]
	if !installed {
		service, installed = states["MpsSvc"] // before Windows 10, version 1709
	}
	running := service.Word() == "running"
	switch {
	case !installed:
		return reading{}, lacking("the service of Windows Firewall is not installed")
	case !running && justBooted():
		return reading{}, errors.New("the service of Windows Firewall has not started yet")
	}
	settings, err := firewallSettings(machineKey(policyFirewall), machineKey(localFirewall))
	if err != nil {
		return reading{}, fmt.Errorf("read the firewall's rules: %w", err)
	}
	f, err := settings.Judge(func() ([]string, error) { return com.Timed("firewall profiles", profilesInUse) })
	if err != nil {
		return reading{}, fmt.Errorf("ask which profile of the firewall is in use: %w", err)
	}
	if f.Enabled = f.Enabled && running; !f.Enabled {
		products, err := com.Instances(securityCenter, "FirewallProduct", "displayName", "productState")
		if errors.Is(err, os.ErrDeadlineExceeded) { // after any other error there is none to count
			return reading{}, err
		}
		if other, _ := winfacts.OtherProduct(products); other.On {
			r := firewallReading(&fleetv1.Firewall{Name: other.Name, Enabled: true}, "", request{}, nil)
			return r, lacking("the firewall is another maker's, which does not show its rules")
		}
	}
	return firewallReading(f, w.acceptedFirewall(), req, settings.Describe), nil
}

// firewallSettings lets group policy win over MDM, and both over local settings.
func firewallSettings(policy, local key) (f winfacts.Firewall, err error) {
	mdm := local.below("Mdm")
	for _, p := range [][2]string{{"Domain", "DomainProfile"}, {"Private", "StandardProfile"}, {"Public", "PublicProfile"}} {
		ofPolicy := policy.below(p[0] + "Profile")
		if p[0] != "Domain" && !policy.below("PrivateProfile").exists() && !policy.below("PublicProfile").exists() {
			ofPolicy = policy.below("StandardProfile") // of the older templates
		}
		set := func(name string) bool {
			for _, k := range []key{ofPolicy, mdm.below(p[1]), local.below(p[1])} {
				if value, ok := k.number(name); ok {
					return value != 0
				}
			}
			return true
		}
		f.Profiles = append(f.Profiles, winfacts.Profile{Name: p[0], On: set("EnableFirewall"), Blocks: set("DefaultInboundAction")})
	}
	for _, store := range []key{policy, mdm, local} {
		err := store.below("FirewallRules").with(func(open registry.Key) error {
			names, err := open.ReadValueNames(0)
			for _, name := range names {
				f.Rules = append(f.Rules, textValue(open, name))
			}
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return f, err
		}
	}
	return f, nil
}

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
		return pick(len(names) == 0, errNoAnswer, nil)
	})
	return names, err
}

// securityCenter lists the products that have registered with Windows Security. Servers lack it.
const securityCenter = `root\SecurityCenter2`

func windowsAntivirus(_ context.Context, req request) (reading, error) {
	return readScanners(com.Instances, req)
}

// readScanners reports Defender, or another maker's scanner where that has taken over.
func readScanners(ask func(namespace, class string, properties ...string) ([]winfacts.Instance, error), req request) (reading, error) {
	const namespace = `root\Microsoft\Windows\Defender`
	var defender *fleetv1.Antivirus
	inCharge := false
	status, defenderErr := ask(namespace, "MSFT_MpComputerStatus", "AMRunningMode", "AntivirusEnabled", "RealTimeProtectionEnabled", "AntivirusSignatureLastUpdated")
	if len(status) > 0 {
		defender, inCharge = winfacts.Defender(status[0])
	}
	if !inCharge {
		products, err := ask(securityCenter, "AntiVirusProduct", "displayName", "instanceGuid", "productState")
		switch other, installed := winfacts.OtherProduct(products); {
		case installed:
			return otherScanner(other, req)
		case errors.Is(defenderErr, os.ErrDeadlineExceeded):
			return reading{}, defenderErr
		case errors.Is(err, fs.ErrNotExist):
			return reading{}, lacking("Defender is not active, and this Windows does not list other scanners")
		case err != nil:
			return reading{}, err
		case errors.Is(defenderErr, fs.ErrNotExist):
			return found(&fleetv1.Inventory{}, factsOf("virus")), nil
		case com.Code(defenderErr) == defenderStopped && !justBooted():
			defender = &fleetv1.Antivirus{Name: "Microsoft Defender", SignaturesTime: req.last.Part.GetAntivirus().GetSignaturesTime()}
		case defender == nil:
			return reading{}, cmp.Or(defenderErr, errNoAnswer)
		}
	}
	r := found(&fleetv1.Inventory{Antivirus: defender})
	// Missing signatures go on ageing, from the last ones or from when they were first looked for.
	r.Seen = map[string]time.Time{"signatures": pick(defender.SignaturesTime > 0, time.UnixMilli(defender.SignaturesTime), cmp.Or(req.last.Seen["signatures"], req.now))}
	r.Gauges = []gauge{{Name: series.VirusSignaturesAge, Time: r.Seen["signatures"]}}
	if !inCharge {
		return r, lacking("Defender is switched off, and looks for no viruses")
	}
	detections, err := ask(namespace, "MSFT_MpThreatDetection", "ThreatID", "ThreatStatusID", "InitialDetectionTime", "Resources")
	var threats []winfacts.Instance
	if len(detections) > 0 {
		threats, err = ask(namespace, "MSFT_MpThreat", "ThreatID", "ThreatName", "IsActive")
	}
	if err != nil {
		return reading{}, err
	}
	findings, err := withScanned(winfacts.Findings(detections, threats, req.now.Add(-newFor)), winsys.ScanLog(), req.now)
	if err != nil {
		return reading{}, err
	}
	infected := factsOf("virus")
	for _, f := range findings {
		infected.values[f.GetPath()] = f.GetSignature()
	}
	defender.Findings = findings[:min(len(findings), maxFindings)]
	r.facts = []facts{infected}
	r.Gauges = append(r.Gauges, count(series.VirusFindings, len(findings)))
	return r, nil
}

// defenderStopped is what Defender's classes answer while its service does not run.
const defenderStopped = 0x800106ba

// otherScanner counts the age of the signatures from when they were last called current.
func otherScanner(p winfacts.Product, req request) (reading, error) {
	r := found(&fleetv1.Inventory{Antivirus: &fleetv1.Antivirus{Name: p.Name, Running: p.On, SignaturesCurrent: &p.Current}})
	r.Seen = map[string]time.Time{"signatures": pick(p.Current, req.now, cmp.Or(req.last.Seen["signatures"], req.now))}
	r.Gauges = []gauge{{Name: series.VirusSignaturesAge, Time: r.Seen["signatures"]}}
	return r, lacking("the scanner is another maker's, which does not tell what it finds")
}
