// Package provisioner creates a directory on a node for each PVC of the provisioner "lab/dir".
//
// The StorageClass must have the binding mode WaitForFirstConsumer. With --node-dirs, the volumes are of type local,
// and their directories are deleted with them. Without it, they are of type hostPath.
package provisioner

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"
)

const name = "lab/dir"

// New returns the command that runs the provisioner.
func New() *cobra.Command {
	var kubeconfig, dir, nodeDirs string
	c := &cobra.Command{Use: "provisioner", RunE: func(*cobra.Command, []string) error {
		return run(kubeconfig, dir, nodeDirs)
	}}
	c.Flags().StringVar(&kubeconfig, "kubeconfig", "", "path of the kubeconfig")
	c.Flags().StringVar(&dir, "dir", "/var/local-pv", "directory on the node")
	c.Flags().StringVar(&nodeDirs, "node-dirs", "", "path of --dir on this machine, with %s for the node's name")
	return c
}

func run(kubeconfig, dir, nodeDirs string) error {
	cfg, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	cs := kubernetes.NewForConfigOrDie(cfg)
	f := informers.NewSharedInformerFactory(cs, time.Minute)
	pvcs, pvs, scs := f.Core().V1().PersistentVolumeClaims(), f.Core().V1().PersistentVolumes(), f.Storage().V1().StorageClasses()
	q := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]())
	add := func(kind string) cache.ResourceEventHandlerFuncs {
		enq := func(o any) {
			if k, err := cache.MetaNamespaceKeyFunc(o); err == nil {
				q.Add(kind + k)
			}
		}
		return cache.ResourceEventHandlerFuncs{AddFunc: enq, UpdateFunc: func(_, o any) { enq(o) }}
	}
	pvcs.Informer().AddEventHandler(add("c:"))
	pvs.Informer().AddEventHandler(add("v:"))
	scs.Informer()
	ctx := context.Background()
	f.Start(ctx.Done())
	f.WaitForCacheSync(ctx.Done())
	claim := func(key string) error {
		ns, n, _ := cache.SplitMetaNamespaceKey(key)
		c, err := pvcs.Lister().PersistentVolumeClaims(ns).Get(n)
		if err != nil || c.Spec.VolumeName != "" || c.Spec.StorageClassName == nil || c.DeletionTimestamp != nil {
			return nil
		}
		sc, err := scs.Lister().Get(*c.Spec.StorageClassName)
		node := c.Annotations["volume.kubernetes.io/selected-node"]
		if err != nil || sc.Provisioner != name || node == "" {
			return nil
		}
		pv := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pvc-" + string(c.UID), Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": name, "lab/node": node}}}
		// The kubelet applies fsGroup to a local volume, but not to a hostPath. It does not create the directory.
		src := v1.PersistentVolumeSource{Local: &v1.LocalVolumeSource{Path: filepath.Join(dir, pv.Name)}}
		if nodeDirs == "" {
			t := v1.HostPathDirectoryOrCreate
			src = v1.PersistentVolumeSource{HostPath: &v1.HostPathVolumeSource{Path: filepath.Join(dir, pv.Name), Type: &t}}
		} else if err := os.MkdirAll(filepath.Join(fmt.Sprintf(nodeDirs, node), pv.Name), 0o755); err != nil {
			return err
		}
		pv.Spec = v1.PersistentVolumeSpec{
			Capacity:    v1.ResourceList{v1.ResourceStorage: c.Spec.Resources.Requests[v1.ResourceStorage]},
			AccessModes: c.Spec.AccessModes, VolumeMode: c.Spec.VolumeMode, StorageClassName: sc.Name,
			PersistentVolumeReclaimPolicy: *sc.ReclaimPolicy,
			PersistentVolumeSource:        src,
			ClaimRef:                      &v1.ObjectReference{Kind: "PersistentVolumeClaim", APIVersion: "v1", Namespace: ns, Name: n, UID: c.UID, ResourceVersion: c.ResourceVersion},
			NodeAffinity: &v1.VolumeNodeAffinity{Required: &v1.NodeSelector{NodeSelectorTerms: []v1.NodeSelectorTerm{{MatchExpressions: []v1.NodeSelectorRequirement{
				{Key: v1.LabelHostname, Operator: v1.NodeSelectorOpIn, Values: []string{node}}}}}}},
		}
		_, err = cs.CoreV1().PersistentVolumes().Create(ctx, pv, metav1.CreateOptions{})
		if apierrors.IsAlreadyExists(err) {
			return nil
		}
		log.Printf("provisioned %s for %s on %s: %v", pv.Name, key, node, err)
		return err
	}
	volume := func(n string) error {
		pv, err := pvs.Lister().Get(n)
		if err != nil || pv.Annotations["pv.kubernetes.io/provisioned-by"] != name || pv.Status.Phase != v1.VolumeReleased ||
			pv.Spec.PersistentVolumeReclaimPolicy != v1.PersistentVolumeReclaimDelete || pv.DeletionTimestamp != nil {
			return nil
		}
		if nodeDirs != "" {
			if err := os.RemoveAll(filepath.Join(fmt.Sprintf(nodeDirs, pv.Annotations["lab/node"]), n)); err != nil {
				return err
			}
		}
		log.Printf("deleting %s", n)
		return cs.CoreV1().PersistentVolumes().Delete(ctx, n, metav1.DeleteOptions{})
	}
	for {
		k, _ := q.Get()
		do := claim
		if k[0] == 'v' {
			do = volume
		}
		if err := do(k[2:]); err != nil {
			q.AddRateLimited(k)
		} else {
			q.Forget(k)
		}
		q.Done(k)
	}
}
