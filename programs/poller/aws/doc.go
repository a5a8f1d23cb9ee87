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
// CloudWatch's data points arrive 5 to 10 minutes late, and AWS bills each metric that is
// requested. An instance's metrics are therefore requested only every five minutes, for the last
// half hour. The newest point is reported until it is half an hour old.
package aws
