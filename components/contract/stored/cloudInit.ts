/** The cloud-init settings that members and the bastion get after their launch. */

export const cloudInitSettingsPath = "/etc/cloud/cloud.cfg.d/99_etcd-cluster.cfg";

/**
 * By default, cloud-init asks the metadata service at every boot. If that is silent, it waits for
 * minutes, takes the machine for a new one, and deletes the SSH host key. The first line makes it
 * use its cache instead. If a crash or a full disk has emptied that cache, the second line keeps
 * the host key, and the third shortens the wait.
 *
 * These lines are not in the user data, because a change there replaces every bastion.
 */
export const cloudInitSettings = `manual_cache_clean: true
datasource_list: [Ec2]
datasource: {Ec2: {max_wait: 6, timeout: 3}}
`;
