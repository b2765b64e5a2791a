/**
 * A run's requests to Kubernetes. This module and its client are off the class path, and are loaded
 * when a leader first asks for a node.
 *
 * <p>RBAC limits rights by name only, and a Job's pods have random names. A Role that could delete
 * them could delete any pod of the namespace, so the run touches none of them. It raises its Job's
 * parallelism to get a pod, and lowers it to give one back. Its pods avoid each other's nodes, and
 * it keeps them off a bad node by binding a small <em>blocker</em> pod to it, which the manifests
 * have created under a known name.
 *
 * <p>An operator with a custom resource would need an administrator, and tainting a node would need
 * rights to the whole cluster.
 */
package dev.muster.scheduler.kubernetes;
