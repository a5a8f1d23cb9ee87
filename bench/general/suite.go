package main

import (
	_ "embed"
	"time"
)

// suite is what one report is made of.
type suite struct {
	title  string
	target string // of make
	file   string
	method string // stands below the table
	reps   int
	steps  []step
}

var (
	//go:embed method.md
	generalMethod string
	//go:embed method-sessions.md
	sessionsMethod string
	//go:embed method-gateways.md
	gatewaysMethod string
	//go:embed method-jobs.md
	jobsMethod string
	//go:embed method-register.md
	registerMethod string
	//go:embed method-backups.md
	backupsMethod string
	//go:embed method-vulnerabilities.md
	vulnerabilitiesMethod string
	//go:embed method-api.md
	apiMethod string
)

func general() suite {
	return suite{"Benchmarks", "bench", "docs/measured/general.md", generalMethod, 7, generalSteps()}
}

func sessions() suite {
	return suite{"Benchmarks of terminals, copies and forwards", "bench-sessions", "docs/measured/sessions.md", sessionsMethod, 5, sessionSteps()}
}

func gateways() suite {
	return suite{"Benchmarks of gateways", "bench-gateways", "docs/measured/gateways.md", gatewaysMethod, 5, gatewaySteps()}
}

func jobs() suite {
	return suite{"Benchmarks of jobs", "bench-jobs", "docs/measured/jobs.md", jobsMethod, 7, jobSteps()}
}

func register() suite {
	return suite{"Benchmarks of the register", "bench-register", "docs/measured/register.md", registerMethod, 3, registerSteps()}
}

func backups() suite {
	return suite{"Benchmarks of backups", "bench-backups", "docs/measured/backups.md", backupsMethod, 2, backupSteps()}
}

func vulnerabilities() suite {
	return suite{"Benchmarks of vulnerabilities", "bench-vulnerabilities", "docs/measured/vulnerabilities.md", vulnerabilitiesMethod, 3, vulnerabilitySteps()}
}

func httpAPI() suite {
	return suite{"Benchmarks of the API", "bench-api", "docs/measured/api.md", apiMethod, 1, apiSteps()}
}

func generalSteps() []step {
	const minute = time.Minute
	return []step{
		{"a demo and an sshd", 2 * minute, nil, begin},
		{"a command", 2 * minute, []string{rowCommand}, commands},
		{"joining", minute, []string{rowJoin}, joining},
		{"an idle device", 6 * minute, []string{rowMemory, rowCPU}, idle},
		{"the binary", minute, []string{rowBinary}, binary},
		{"the tunnel", 4 * minute, []string{rowTCP, rowPing}, tunnel},
		{"userspace mode", 3 * minute, []string{rowUserspace}, modes},
		{"three controllers", 3 * minute, []string{rowCommit, rowWrites, rowLeaderless, rowLeaderlessWorst}, controllers},
		{"a change by a person", 2 * minute, []string{rowInvite}, invites},
		{"shells without controllers", 3 * minute, []string{rowOrphans}, orphans},
		{"revocation", 3 * minute, []string{rowRevoked, rowRevokedGossip}, revocation},
		{"a direct path", 3 * minute, []string{rowDirect}, directPath},
		{"the plan", 2 * minute, []string{rowPlan}, planFor},
	}
}
