package dev.muster.scheduler.kubernetes;

import static dev.muster.scheduler.kubernetes.KubernetesScheduler.call;

import io.fabric8.kubernetes.api.model.HasMetadata;
import io.fabric8.kubernetes.api.model.Pod;
import io.fabric8.kubernetes.api.model.batch.v1.Job;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.dsl.Resource;
import io.fabric8.kubernetes.client.dsl.base.PatchContext;
import io.fabric8.kubernetes.client.dsl.base.PatchType;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The pods that keep a run's new pods off a node. No scheduler places them.
 *
 * @param controller the name of the empty ConfigMap that acts as their controller. {@code kubectl
 *     drain} refuses a pod without a controller, and a Job releases each pod that it has not
 *     created.
 */
record Blockers(KubernetesClient client, List<String> names, String controller) {
  private List<Pod> existing() throws IOException {
    var pods = new ArrayList<Pod>();
    for (var name : names) {
      var pod = call(() -> client.pods().withName(name).get());
      if (pod != null) {
        pods.add(pod);
      }
    }
    return pods;
  }

  /** Has Kubernetes delete the blockers with the Job, even if no leader is left to do that. */
  void endWith(Job job) throws IOException {
    var owner = own(client.configMaps().withName(controller), job, false);
    for (var pod : existing()) {
      own(client.pods().withName(pod.getMetadata().getName()), owner, true);
    }
  }

  private <T> T own(Resource<T> resource, HasMetadata owner, boolean controls) throws IOException {
    var reference =
        Map.of(
            "apiVersion", owner.getApiVersion(),
            "kind", owner.getKind(),
            "name", owner.getMetadata().getName(),
            "uid", owner.getMetadata().getUid(),
            "controller", controls);
    var patch = json(Map.of("metadata", Map.of("ownerReferences", List.of(reference))));
    return call(() -> resource.patch(PatchContext.of(PatchType.JSON_MERGE), patch));
  }

  void block(String host) throws IOException {
    var pods = existing();
    if (pods.stream().anyMatch(pod -> host.equals(pod.getSpec().getNodeName()))) {
      return;
    }
    var free =
        pods.stream()
            .filter(pod -> pod.getSpec().getNodeName() == null)
            .findFirst()
            .orElseThrow(() -> new IOException("no blocker pod is left; raise --replace-nodes"))
            .getMetadata();
    var binding =
        Map.of(
            "apiVersion",
            "v1",
            "kind",
            "Binding",
            "metadata",
            Map.of("name", free.getName()),
            "target",
            Map.of("apiVersion", "v1", "kind", "Node", "name", host));
    var path =
        "/api/v1/namespaces/%s/pods/%s/binding".formatted(free.getNamespace(), free.getName());
    call(() -> client.raw(path, "POST", json(binding)));
  }

  void delete() throws IOException {
    for (var name : names) {
      call(() -> client.pods().withName(name).delete());
    }
  }

  private String json(Object value) {
    return client.getKubernetesSerialization().asJson(value);
  }
}
