package support

import (
	"cmp"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// A key is a product and a release cycle as endoflife.date names them: "debian 12". For Windows the
// cycle is the build number, followed by the edition where editions end on different days:
//
//	-w        Home and Pro
//	-e        Enterprise and Education
//	-e-lts    Enterprise LTSC
//	-iot-lts  IoT Enterprise LTSC
//	-sac      a server of the semi-annual or annual channel

// Key returns the key for a row of endoflife.date, or "" if the row's product is not an operating
// system that warren knows. latest is the row's newest version, which for Windows contains the
// build number.
func Key(product, cycle, latest string) string {
	switch product {
	case "windows":
		key := "windows " + buildNumber(latest)
		if parts := strings.SplitN(cycle, "-", 3); len(parts) == 3 { // as in "11-24h2-e-lts"
			key += "-" + parts[2]
		}
		return key
	case "windows-server":
		key := "windows-server " + buildNumber(latest)
		if strings.HasSuffix(cycle, "-sac") || strings.HasSuffix(cycle, "-ac") {
			key += "-sac"
		}
		return key
	case "debian", "ubuntu", "almalinux", "rocky-linux", "rhel", "centos", "centos-stream", "fedora", "alpine-linux", "opensuse", "sles", "macos":
		return product + " " + cycle
	}
	return ""
}

// identifyRelease returns the display name of a system's release, and the keys under which to look
// it up, the most exact key first.
func identifyRelease(system *fleetv1.OperatingSystem) (name string, keys []string) {
	major, rest, _ := strings.Cut(system.GetVersion(), ".")
	minor, _, _ := strings.Cut(rest, ".")
	majorMinor := major + "." + cmp.Or(minor, "0")
	release := func(title, product, cycle string) (string, []string) {
		return title + " " + cycle, []string{product + " " + cycle}
	}

	fullName := cmp.Or(system.GetPrettyName(), system.GetName())
	if major == "" { // a rolling release, or Debian's testing
		return fullName, nil
	}

	switch system.GetName() {
	case "debian":
		return release("Debian", "debian", major)
	case "ubuntu":
		return release("Ubuntu", "ubuntu", majorMinor)
	case "almalinux":
		return release("AlmaLinux", "almalinux", major)
	case "rocky":
		return release("Rocky Linux", "rocky-linux", major)
	case "rhel":
		return release("Red Hat Enterprise Linux", "rhel", major)
	case "centos":
		if strings.Contains(fullName, "Stream") {
			return release("CentOS Stream", "centos-stream", major)
		}
		return release("CentOS", "centos", major)
	case "fedora":
		return release("Fedora", "fedora", major)
	case "alpine":
		return release("Alpine Linux", "alpine-linux", majorMinor)
	case "opensuse-leap":
		return release("openSUSE Leap", "opensuse", majorMinor)
	case "sles":
		return release("SUSE Linux Enterprise Server", "sles", majorMinor)
	case "macos":
		if major == "10" {
			return release("macOS", "macos", majorMinor)
		}
		return release("macOS", "macos", major)
	case "windows":
		return strings.TrimPrefix(fullName, "Microsoft "), windowsKeys(fullName, buildNumber(system.GetVersion()))
	}
	return fullName, nil
}

// windowsKeys returns the keys of a Windows release, the most exact key first. name is a product
// name such as "Windows 11 Pro 24H2", which Windows' registry always has in English.
func windowsKeys(name, build string) []string {
	has := func(word string) bool { return strings.Contains(name, word) }
	client := "windows " + build
	server := "windows-server " + build
	switch {
	case has("Server 20"):
		return []string{server, server + "-sac"}
	case has("Server"):
		return []string{server + "-sac"}
	case has("LTS") && has("IoT"):
		return []string{client + "-iot-lts", client + "-e-lts"}
	case has("LTS"):
		return []string{client + "-e-lts"}
	case has(" Pro"), has(" Home"): // support for Pro Education ends together with Pro
		return []string{client + "-w", client}
	case has(" Enterprise"), has(" Education"):
		return []string{client + "-e", client}
	}
	return []string{client}
}

// buildNumber returns the build number in a version such as "10.0.26100".
func buildNumber(version string) string {
	if parts := strings.Split(version, "."); len(parts) >= 3 {
		return parts[2]
	}
	return ""
}
