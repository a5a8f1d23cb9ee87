// Package aws is the kind of source whose device set is the EC2 instances of one region of one AWS
// account.
//
//	DescribeInstances ──┬── DescribeInstanceStatus: failed status checks
//	                    ├── DescribeSecurityGroups: ports open to everybody
//	                    ├── DescribeInstanceTypes: processors and memory
//	                    └── CloudWatch's GetMetricData: the series
//
// The account is online if its instances can be listed. If another call fails, only its data is
// missing. Calls use the Query protocol with Signature Version 4. The credentials come from the
// source's secret; nothing reads the environment or asks a metadata service.
//
// CloudWatch's points come 5 to 10 minutes late, and each metric that is asked for is billed.
// So an instance is asked about every five minutes, over the last half hour, and its newest
// point is reported until it is older than that.
package aws
