# The three hosts that `lab/hosts up --hosts 3` starts on this machine. For another lab, set LAB_PREFIX or LAB_STATE.
all:
  hosts:
    h1: {ansible_host: 10.66.0.11, service_ip: 10.67.0.11}
    h2: {ansible_host: 10.66.0.12, service_ip: 10.67.0.12}
    h3: {ansible_host: 10.66.0.13, service_ip: 10.67.0.13}
  children:
    router:
      hosts: {h1: {}}
    masters:
      hosts: {h1: {}, h2: {}, h3: {}}
    slaves:
      children: {masters: {}}
  vars:
    lab_prefix: "{{ lookup('env', 'LAB_PREFIX') | default('tinysns-lab', true) }}"
    lab_state: "{{ lookup('env', 'LAB_STATE') | default('/var/lib/' ~ lab_prefix, true) }}"
    pki_folder: "{{ lab_state }}/pki"  # in the lab's own folder, so that every checkout can deploy to it
    power_off: "lab/hosts power-cut {{ inventory_hostname }}"  # for the power faults of sns-chaos
    power_off_all: "lab/hosts power-cut {{ (groups['masters'] + groups['readers'] | default([])) | join(' ') }}"
    power_on: "lab/hosts boot {{ inventory_hostname }}"
    chaos_cluster: any  # sns-chaos can inject faults into every cluster of this lab
    ansible_ssh_common_args: "-F {{ lab_state }}/ssh_config"
    ansible_control_path_dir: "{{ lab_state }}/connections"  # all labs have the same addresses
    master_keep_entries: 1500
    master_compact_every_entries: 2500
