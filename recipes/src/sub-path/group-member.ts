export {
  GroupMember,
  type GroupMemberEvents,
  type GroupMemberOptions,
  type GroupMembers,
} from '../znode/group-member.ts';
