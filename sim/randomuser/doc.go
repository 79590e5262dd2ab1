// Package randomuser tests that the built program stays safe and reports the truth while an operator acts at random.
//
// TestRandomUser runs bin/quorate against a simulated region and a Git repository. A seed chooses what the user does
// (actions_test.go). Checks that use no product code watch AWS, etcd and the output that the user sees (checks_test.go).
// At the end the faults stop, the user follows the printed remedies, and the cluster must converge.
//
//	make soak ONLY=random-user SEEDS=100 FIRST=1
//	make soak ONLY=random-user SEEDS=1 FIRST=42    # replay one seed
//
// A seed fixes the actions and where the user waits, but not the timing of the processes. Seeds share a cluster to save
// time. Each starts from the converged cluster, with a commit that resets everything but the instance types.
package randomuser
