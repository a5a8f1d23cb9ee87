# A vulnerable package is found, patched by the job, and then clean. Read by test/systemd.sh.
# shellcheck shell=bash

# shellcheck source=/dev/null
. test/systemd/repository.sh

rm "$work/root/etc/apt/sources.list"
offer lab lock 1.0
offer lab paint 1.0
founded
joined
refused "packages are installed" 0 'Setting up lock' tech software install box --yes -- lock paint

advise 1.1
refused "the feeds are imported" 0 '^debian  *current' tech patches feeds import /root/all.zip /root/kev.json
eventually says '^CVE-2030-0001 +yes .* lock +1\.0 +1\.1 +fixable +box' tech patches vulnerabilities box --by cve
echo "ok  the package is found"
until_true says 'firing +critical +VulnerabilityExploited .*box' tech alerts
echo "ok  and raises the alert"

refused "a job finds no update yet" 5 'CVE-2030-0001 is fixed in version 1.1, which the job did not install on box' tech patches apply box --exploited --yes
refused "which closes nothing" 0 'CVE-2030-0001' tech patches vulnerabilities box --by cve

offer lab lock 1.0.1
refused "nor does an update that is older than the fix" 5 'did not install on box' tech patches apply box --cve CVE-2030-0001 --yes --canary 1
same "although it is installed" "$(box lock)" 1.0.1

offer lab-security lock 1.1
offer lab-security paint 2.0
refused "the job installs the fix" 0 'Setting up lock (1.1)' tech patches apply box --exploited --yes
same "and nothing else" "$(box paint)" 1.0
eventually says '^box +0 +0 +0 ' tech patches vulnerabilities box
echo "ok  the machine is clean"
until_true says 'resolved.* critical +VulnerabilityExploited .*box' tech alerts
echo "ok  and its alert has ended"
