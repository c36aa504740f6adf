# Run this after each stop of the slave. Its unit cannot stop the master during the pause after a failed start, or with
# a damaged release.
- name: Kill a master that has outlived the stop
  tinysns.cluster.run_script:
    script: systemctl kill --signal=KILL tinysns-slave || true  # it can fail for a unit without processes
  changed_when: false
