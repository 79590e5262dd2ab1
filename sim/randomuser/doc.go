// Package randomuser answers: does the built program stay safe and truthful whatever an operator does next?
//
// TestRandomUser runs bin/quorate against a simulated region and a Git repository. A seed chooses what the user does
// (actions_test.go). Checks that use no code of the product watch AWS, etcd and what the user is shown
// (checks_test.go). At the end the faults stop, the user follows the printed remedies, and the cluster must converge.
//
//	make soak ONLY=random-user SEEDS=100 FIRST=1
//	make soak ONLY=random-user SEEDS=1 FIRST=42    # replay one seed
//
// A seed fixes the actions and where the user waits, but not the timing of the processes. Seeds share a cluster to save
// time; each begins from a converged one, with a commit that sets everything but the instance types.
package randomuser
